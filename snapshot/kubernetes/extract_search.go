package kubernetes

import (
	"bytes"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// search finds the records of the selected objects.
type search struct {
	options  ExtractOptions
	db       dbfile.Records
	versions *versions

	// locations maps the etcd key of each selected object to its location, encoded by location.number.
	locations *dbfile.KeyMap

	// spans holds, for each result of orderOf, the range of revisions that contains the objects with that result.
	spans [orders]span

	found int // number of selected objects that exist

	// terminating maps each deleted or terminating namespace to the revision at which its deletion started.
	terminating map[string]int64

	// deletion is the revision at which the most recent deletion of a selected object started.
	deletion int64

	// emptied maps a namespace to the revision at which its deletion started, if the deletion removed selected objects.
	emptied map[string]int64

	exists map[string]bool // whether each namespace exists, by name
}

func (s *search) add(r dbfile.Record) error {
	id, ok := objects.ParseKey(s.options.Prefix, r.Key)
	isNamespace := id.Type == objects.Type{Resource: "namespaces"}
	s.versions.add(s.db, r, id)
	if !ok || !isNamespace && !s.options.Selector.Selects(id) {
		return nil
	}

	marked := !r.Tombstone && s.options.Decrypter.isMarked(r)
	if isNamespace {
		s.exists[id.Name] = !r.Tombstone
	}
	if isNamespace && marked && s.terminating[id.Name] == 0 {
		s.terminating[id.Name] = r.Main
	} else if isNamespace && !marked && !r.Tombstone {
		delete(s.terminating, id.Name)
	}

	if s.options.Selector.Selects(id) {
		s.addSelected(r, id, marked)
	}
	return nil
}

func (s *search) addSelected(r dbfile.Record, id objects.ID, marked bool) {
	number, _ := s.locations.Get(r.Key)
	before := decodeLocation(number)
	exists := before.revision > 0

	if (r.Tombstone || marked) && !before.marked {
		s.deletion = r.Main
		if began := s.terminating[id.Namespace]; began > 0 { // the object is deleted as part of its namespace
			s.deletion = began
		}
	}

	if r.Tombstone {
		if exists {
			s.found--
		}
		s.locations.Set(r.Key, 0)
		if s.terminating[id.Namespace] > 0 {
			s.noteEmptied(id, id.Namespace)
		}
		return
	}

	// If a namespace is being deleted, assume that some of its objects are already gone. Their tombstones may not show
	// this, because a compaction may have removed them.
	if marked && id.Type == (objects.Type{Resource: "namespaces"}) {
		s.noteEmptied(id, id.Name)
	}

	if !exists {
		s.found++
	}

	// If this record marks the object for deletion, keep the revision of the object's previous version, so that the
	// previous version is extracted.
	now := location{r.Main, marked}
	if marked && exists && !s.options.Raw {
		now.revision = before.revision
	}
	s.locations.Set(r.Key, now.number())
	s.spans[orderOf(id.Type)].add(now.revision)
}

// noteEmptied records that the deletion of a namespace affects a selected object. It ignores an object that is selected by its
// full name: that object is either extracted or reported as deleted, so the output cannot be partial.
func (s *search) noteEmptied(id objects.ID, namespace string) {
	if !s.options.Selector.Names(id) {
		s.emptied[namespace] = s.terminating[namespace]
	}
}

// shouldExtract reports whether r holds the version of its object that Extract uses.
func (s *search) shouldExtract(r dbfile.Record) bool {
	number, _ := s.locations.Get(r.Key)
	return !r.Tombstone && decodeLocation(number).revision == r.Main
}

func (s *search) orderOf(r dbfile.Record) int {
	id, _ := objects.ParseKey(s.options.Prefix, r.Key)
	return orderOf(id.Type)
}

// cascade finds the most recent namespace deletion that removed selected objects. It returns the revision at which that
// deletion started, or 0 if there is none. It considers only namespaces that are still terminating or were created again.
// If a namespace is gone, users do not expect its objects in the output.
func (s *search) cascade() (began int64) {
	for name, revision := range s.emptied {
		if s.exists[name] {
			began = max(began, revision)
		}
	}
	return began
}

// partial describes a namespace that is still terminating and may have lost selected objects, or returns nil.
func (s *search) partial() *PartialError {
	for name, began := range s.emptied {
		if s.exists[name] && s.terminating[name] == began {
			return &PartialError{Namespace: name, Began: began}
		}
	}
	return nil
}

// isMarked reports whether the object in a record is marked for deletion. A decryption error is reported later, when the object
// is written.
func (d *Decrypter) isMarked(r dbfile.Record) bool {
	value, err := d.Decrypt(r.Key, r.Value)
	return err == nil && isMarked(value)
}

// isMarked reports whether a stored object has a deletionTimestamp. It is called for every object, so it parses only
// the metadata of a protobuf value.
func isMarked(value []byte) bool {
	encoded, ok := bytes.CutPrefix(value, protobufPrefix)
	if !ok {
		if !bytes.Contains(value, []byte("deletionTimestamp")) {
			return false
		}
		o, err := decode(value)
		return err == nil && o.GetDeletionTimestamp() != nil
	}

	const deletionTimestamp = 9 // protobuf field number in ObjectMeta
	return field(encodedMetadata(encoded), deletionTimestamp) != nil
}

// field returns the content of a length-delimited field of a protobuf message, or nil if there is no such field.
func field(message []byte, number protowire.Number) []byte {
	for len(message) > 0 {
		n, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			return nil
		}
		if n == number && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(message)
			content, _ := protowire.ConsumeBytes(message[tag:])
			return content
		}

		message = message[size:]
	}
	return nil
}

// location identifies the record from which an object is extracted.
type location struct {
	revision int64 // 0 if the object does not exist
	marked   bool  // true if the object is marked for deletion
}

func decodeLocation(number uint64) location { return location{int64(number >> 1), number&1 != 0} }

func (p location) number() uint64 {
	number := uint64(p.revision) << 1
	if p.marked {
		number |= 1
	}
	return number
}

// span is an inclusive range of revisions. The range is empty if first is 0.
type span struct{ first, last int64 }

func (s *span) add(revision int64) {
	if s.first == 0 || revision < s.first {
		s.first = revision
	}
	s.last = max(s.last, revision)
}
