package kubernetes

import (
	"context"
	"math"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// Kinds of a [Change].
const (
	Created = "created"
	Changed = "changed"
	Deleted = "deleted"
)

// Change describes one change to an object in the history of a db.
type Change struct {
	// Revision is the revision of the change. Pass it to --before to get the object as it was before the change.
	Revision int64 `json:"revision"`

	// From is the earliest possible time of the change.
	From time.Time `json:"from"`

	// To is the latest possible time of the change. It equals From if the object itself records the time.
	To time.Time `json:"to"`

	Kind      string `json:"change"`
	Type      string `json:"type"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
	By        string `json:"by,omitempty"`      // the field manager of a change, such as kubectl-edit
	Objects   int    `json:"objects,omitempty"` // number of objects deleted together with a namespace
}

// LogOptions selects the changes that a [Log] emits.
type LogOptions struct {
	Prefix   string
	Selector objects.Selector
	Since    time.Time // zero for the whole history

	// All includes changes that are normally hidden: status updates, types that change constantly, and the individual
	// objects of a deleted namespace.
	All bool

	Decrypter *Decrypter
}

// noisyTypes lists the types that change constantly without any user action.
var noisyTypes = slices.Concat(recreatedTypes, recreatedByOwner, []string{"endpoints"})

// Log turns the etcd records of a cluster into object changes, in one pass. The records can come from several dbs and from the
// cluster's change log.
type Log struct {
	options  LogOptions
	emit     func([]Change) error
	revision int64 // revision of the last added record

	seen        *dbfile.KeyMap // the last known version of each object, encoded by version.number
	recent      recent
	prefixes    objects.PrefixFinder
	held        []*heldChange
	terminating map[string]*heldChange // namespace deletions that were not emitted yet, by name
}

// heldChange is a change that was not emitted yet.
type heldChange struct {
	Change
	wanted bool // false if the change is known to have happened at or before [LogOptions.Since]
}

// maxHeld is the maximum number of changes that a Log buffers, to bound memory use. The deletion of a namespace stays in the
// buffer until at least maxHeld/2 further changes have arrived. Meanwhile, the Log counts the objects that are deleted with the
// namespace.
const maxHeld = 4096

// NewLog returns a Log that passes its changes to emit, oldest first, in batches of up to a few thousand. The Log's
// methods return an error from emit unchanged.
func NewLog(o LogOptions, emit func([]Change) error) *Log {
	return &Log{options: o, emit: emit, seen: dbfile.NewKeyMap(), terminating: make(map[string]*heldChange)}
}

// FoundPrefix returns the key prefix detected in the added records; see [objects.PrefixFinder.Prefix].
func (l *Log) FoundPrefix() (string, error) { return l.prefixes.Prefix() }

// Revision returns the revision of the last added record.
func (l *Log) Revision() int64 { return l.revision }

// Extent describes the period that a db's history covers.
type Extent struct {
	First, Last time.Time // earliest and latest known time in the history
	Compacted   bool      // true if a compaction removed earlier changes
}

// AddDB adds the records of a db that follow [Log.Revision], up to the given revision. It derives their times from the
// Kubernetes Leases in the db.
func (l *Log) AddDB(ctx context.Context, db *dbfile.File, until int64) (e Extent, _ error) {
	content, err := db.Content(ctx)
	if err != nil {
		return e, err
	}
	timeline, err := objects.ReadTimeline(ctx, db, l.options.Decrypter.Decrypt)
	if err != nil {
		return e, err
	}

	e.Compacted = content.CompactRevision > 0
	_, e.First = timeline.Time(0)
	e.Last, _ = timeline.Time(math.MaxInt64)

	return e, db.ForEachRecord(ctx, max(content.CompactRevision, l.revision)+1, func(r dbfile.Record) error {
		if r.Main > until {
			return nil
		}
		from, to := timeline.Time(r.Main)
		return l.Add(r, from, to)
	})
}

// Add adds the next record. The arguments from and to are the earliest and the latest time at which the record may have
// been written. They are zero if unknown.
//
// Records older than [LogOptions.Since] are not emitted. The Log still uses them to learn which objects were already being
// deleted at that time.
func (l *Log) Add(r dbfile.Record, from, to time.Time) error {
	l.revision = r.Main
	l.prefixes.Add(r)

	id, ok := objects.ParseKey(l.options.Prefix, r.Key)
	if !ok || !l.options.Selector.Selects(id) {
		return nil
	}

	c := Change{Revision: r.Main, From: from, To: to, Type: id.Type.String(), Namespace: id.Namespace, Name: id.Name}
	if !l.options.All && slices.Contains(noisyTypes, c.Type) {
		return nil
	}

	l.add(r, &heldChange{c, to.IsZero() || to.After(l.options.Since)})
	if len(l.held) < maxHeld {
		return nil
	}
	return l.release(maxHeld / 2)
}

// Flush emits all changes that were added.
func (l *Log) Flush() error { return l.release(len(l.held)) }

// release emits the oldest n changes.
func (l *Log) release(n int) error {
	changes := make([]Change, 0, n)
	for _, c := range l.held[:n] {
		if c.wanted {
			changes = append(changes, c.Change)
		}
		if l.terminating[c.Name] == c {
			delete(l.terminating, c.Name)
		}
	}

	l.held = slices.Delete(l.held, 0, n)
	return l.emit(changes)
}

// version is the state that a Log remembers for each object. It is encoded as a number, which is 0 if the object does not exist.
type version struct {
	known      bool
	marked     bool  // true if the object is marked for deletion
	generation int64 // does not increase when only status or metadata change
}

func versionOf(number uint64) version {
	return version{number != 0, number&1 != 0, int64(number>>1) - 1}
}

func (v version) number() uint64 {
	number := uint64(v.generation+1) << 1
	if v.marked {
		number |= 1
	}
	return number
}

const namespaces = "namespaces"

func (l *Log) add(r dbfile.Record, c *heldChange) {
	number, _ := l.seen.Get(r.Key)
	before := versionOf(number)

	if r.Tombstone {
		l.seen.Set(r.Key, 0)
		if !before.marked {
			l.addDeletion(c)
		}
		return
	}

	// If the value cannot be decrypted, the change is still reported, but without metadata.
	value, err := l.options.Decrypter.Decrypt(r.Key, r.Value)
	var o metav1.Object = new(metav1.ObjectMeta)
	if err == nil {
		o = metadata(value)
	}

	now := version{true, o.GetDeletionTimestamp() != nil, o.GetGeneration()}
	l.seen.Set(r.Key, now.number())
	switch {
	case !now.marked:
		l.addWrite(r, c, o, before, now)
	case !before.marked:
		l.addDeletion(c)
	}
}

// addWrite buffers the creation or update of an object. It skips status updates, unless [LogOptions.All] is set.
func (l *Log) addWrite(r dbfile.Record, c *heldChange, o metav1.Object, before, now version) {
	var earlier authors
	if before.known {
		earlier = l.recent.get(r.Key)
	}

	after := c.From
	if r.Version == 1 {
		after = time.Time{} // all managedFields entries of a new object belong to this write
	}
	authors := authorsOf(o, earlier, after)
	l.recent.set(r.Key, authors)

	c.By = authors.last.manager
	switch {
	case r.Version == 1:
		c.Kind = Created
		c.setTime(o.GetCreationTimestamp().Time)
		if c.Type == namespaces {
			delete(l.terminating, c.Name)
		}
	case l.options.All || !l.isStatusUpdate(c.Namespace, authors.last, before, now):
		c.Kind = Changed
		c.setTime(authors.last.time)
	default:
		return
	}

	l.held = append(l.held, c)
}

// isStatusUpdate reports whether a write is only a controller's bookkeeping, as opposed to a user's edit.
//
// If the author of the write is unknown, the write may be a user's edit, so the result is normally false. The exception is
// a terminating namespace: only controllers write there, so the result is true.
func (l *Log) isStatusUpdate(namespace string, author writer, before, now version) bool {
	if author == (writer{}) {
		_, ending := l.terminating[namespace]
		return ending
	}

	isStatus := author.subresource == "status"
	if !before.known {
		return isStatus
	}
	return now.generation == before.generation && (isStatus || author.manager == "kube-controller-manager")
}

// addDeletion buffers the deletion of an object. If the object's whole namespace is being deleted, it only increments
// the namespace's count of objects.
func (l *Log) addDeletion(c *heldChange) {
	if whole, ok := l.terminating[c.Namespace]; ok {
		whole.Objects++
		whole.wanted = whole.wanted || c.wanted
		return
	}

	if c.Type == namespaces && !l.options.All {
		l.terminating[c.Name] = c
	}
	c.Kind = Deleted
	l.held = append(l.held, c)
}

// setTime narrows the change's time range to a timestamp from the object, if the timestamp lies within the range. It
// allows one second of tolerance, because object timestamps have whole seconds.
func (c *Change) setTime(at time.Time) {
	agrees := !at.Before(c.From.Add(-time.Second)) && (c.To.IsZero() || !at.After(c.To.Add(time.Second)))
	if !at.IsZero() && agrees && !c.From.Equal(c.To) {
		c.From, c.To = at, at
	}
}
