package kubernetes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v2"

	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// ExtractOptions selects the objects that [Extract] writes, and the form of their manifests.
type ExtractOptions struct {
	Prefix        string // kube-apiserver's --etcd-prefix
	Selector      objects.Selector
	Revision      int64      // extract the objects as of this revision
	Decrypter     *Decrypter // decrypts values that are encrypted at rest
	MadeAnew      bool       // include objects that a controller would recreate
	KeepAddresses bool       // include the addresses and ports of Services
	Raw           bool       // write all objects exactly as they are stored

	// Present is a db of the running cluster. The options Missing and Changed require it.
	Present dbfile.Records

	// Missing selects the objects that do not exist in the running cluster.
	Missing bool

	// Changed selects the objects that differ in the running cluster. Their manifests are meant for kubectl replace.
	Changed bool

	// RefusesPartial makes [Extract] write nothing, and return a [*PartialError], if the deletion of a namespace is under way
	// and may have removed selected objects.
	RefusesPartial bool
}

// A PartialError means that the selected objects are in a namespace that is partly deleted.
type PartialError struct {
	Namespace string
	Began     int64 // the revision at which the deletion started
}

func (e *PartialError) Error() string {
	return "the namespace " + e.Namespace + " is being deleted at this revision, so some of its objects may be gone already"
}

// Extracted is the result of [Extract].
type Extracted struct {
	// Objects is the number of manifests written.
	Objects int

	// Omitted is the number of objects skipped because a controller recreates them, or because they have finished running.
	Omitted int

	// Same is the number of objects that were skipped after a comparison with the running cluster, because neither
	// [ExtractOptions.Missing] nor [ExtractOptions.Changed] selected them.
	Same int

	// Ending is the number of objects skipped because the running cluster is still deleting them.
	Ending int

	// Removed is the number of objects skipped because no supported Kubernetes version has their type.
	Removed int

	// Unread is the number of objects that could not be read.
	Unread int

	// Errors holds the errors of the first few unreadable objects.
	Errors []error

	// Twice is true if the output must be applied twice. This is the case if it contains both a CustomResourceDefinition
	// and custom resources of its API group, because kubectl rejects custom resources until their definition exists.
	Twice bool

	// Deletion helps to explain an empty result. If none of the selected objects exists because they were deleted, it is
	// the revision at which the most recent deletion started. It is 0 if any object was found, or if no deletion is known.
	Deletion int64

	// Cascade is the revision at which the deletion of a namespace started, if that deletion removed selected objects.
	// Otherwise it is 0. The namespace must exist at [ExtractOptions.Revision], so it is either still terminating or was
	// created again.
	Cascade int64

	defined  map[string]bool // API groups of the CustomResourceDefinitions written so far
	versions *versions
	present  *present // nil unless the option Missing or Changed is set
}

// maxErrors limits the number of reported errors, because every object could cause an error.
const maxErrors = 10

// Extract calls write with the manifest of each selected object. It uses the object's last version that was not marked
// for deletion. Objects that other objects depend on come first. An unreadable object is counted in Unread, and does
// not stop the extraction.
//
// Extract reads the db up to eight times. It uses at most 24 bytes of memory for each selected object, or twice as much
// with the option Missing or Changed.
func Extract(ctx context.Context, db dbfile.Records, o ExtractOptions, write func(manifest []byte) error) (*Extracted, error) {
	s := &search{
		options: o, db: db, versions: newVersions(o.Decrypter), locations: dbfile.NewKeyMap(),
		terminating: make(map[string]int64), emptied: make(map[string]int64), exists: make(map[string]bool),
	}
	if err := forEachUntil(ctx, db, 0, o.Revision, s.add); err != nil {
		return nil, err
	}

	result := &Extracted{defined: make(map[string]bool), versions: s.versions, Cascade: s.cascade()}
	if s.found == 0 {
		result.Deletion = s.deletion
		return result, nil
	}
	if partial := s.partial(); partial != nil && o.RefusesPartial {
		return nil, partial
	}

	if o.Missing || o.Changed {
		var err error
		result.present, err = readPresent(ctx, db, s)
		if err != nil {
			return nil, err
		}
	}

	// orderOf divides the object types into groups, which are written one after another. Make one pass over the db for each
	// group.
	for order, in := range s.spans {
		if in.first == 0 {
			continue
		}

		err := forEachUntil(ctx, db, in.first, in.last, func(r dbfile.Record) error {
			if !s.shouldExtract(r) || s.orderOf(r) != order {
				return nil
			}
			return result.add(ctx, r, o, write)
		})
		if err != nil {
			return nil, err
		}
	}

	return result, nil
}

// firstTypes lists the types that other objects depend on, in the order in which they are written.
var firstTypes = [orders - 3]string{"namespaces", "customresourcedefinitions.apiextensions.k8s.io", "serviceaccounts"}

// lastTypes lists the webhook configurations. They are written last, because their services may not be running yet.
var lastTypes = []string{
	"validatingwebhookconfigurations.admissionregistration.k8s.io",
	"mutatingwebhookconfigurations.admissionregistration.k8s.io",
}

// earlyTypes lists the types that are written before the workloads that use them. If such an object is missing, a
// controller may recreate it empty or with a different password.
var earlyTypes = []string{"configmaps", "limitranges", "persistentvolumeclaims", "persistentvolumes", "secrets"}

// orders is the number of distinct values that orderOf returns.
const orders = 6

// orderOf returns the position of a type in the output. Objects with the same position are written in revision order.
func orderOf(t objects.Type) int {
	name := t.String()
	if i := slices.Index(firstTypes[:], name); i >= 0 {
		return i
	}

	switch {
	case slices.Contains(earlyTypes, name):
		return orders - 3
	case slices.Contains(lastTypes, name):
		return orders - 1
	}
	return orders - 2
}

// add writes the manifest for a record, or counts the reason why the record is skipped.
func (e *Extracted) add(ctx context.Context, r dbfile.Record, o ExtractOptions, write func([]byte) error) error {
	if e.present != nil && e.present.isUnchanged(r) {
		e.Same++
		return nil
	}

	read := o.Decrypter.objectToApply
	if o.Raw {
		read = o.Decrypter.object
	}

	id, _ := objects.ParseKey(o.Prefix, r.Key)
	stored, err := read(r)
	omitRecreated := !o.Raw && !o.MadeAnew
	switch {
	case slices.Contains(removedTypes, id.Type.String()) && (err != nil || !o.Raw):
		e.Removed++
		return nil
	case err == nil && omitRecreated && isRecreated(id, stored):
		e.Omitted++
		return nil
	}

	wanted := err == nil
	if wanted && !o.Raw {
		wanted, err = e.prepare(ctx, r, id, stored, o)
	}
	if err != nil {
		e.Unread++
		if e.Unread <= maxErrors {
			e.Errors = append(e.Errors, fmt.Errorf("%s: %w", r.Key, err))
		}
	}
	if !wanted {
		return nil
	}

	// kubectl reads with version 2 of this library, so that version knows which strings need quotes. sigs.k8s.io/yaml prints the
	// same text with it, but first writes the object as JSON and parses that again, which more than doubles the time.
	manifest, err := yaml.Marshal(stored.Object)
	if err != nil {
		return fmt.Errorf("%s: %w", r.Key, err)
	}

	e.Objects++
	e.Twice = e.Twice || e.defined[id.Group]
	if _, group, ok := strings.Cut(id.Name, "."); ok && id.Resource == "customresourcedefinitions" {
		e.defined[group] = true
	}

	return write(manifest)
}

// prepare turns a stored object into a manifest that can be applied. wanted is false if the object should be skipped.
func (e *Extracted) prepare(
	ctx context.Context, r dbfile.Record, id objects.ID, stored *object, o ExtractOptions,
) (wanted bool, err error) {
	if e.present != nil {
		return e.compare(ctx, r, id, stored, o)
	}
	if err := e.versions.convert(ctx, id, stored); err != nil {
		return false, err
	}
	clean(id, stored, o.KeepAddresses)
	return true, nil
}

var errStop = errors.New("enough was read")

// forEachUntil calls fn for each record with a revision in the range [from, to].
func forEachUntil(ctx context.Context, db dbfile.Records, from, to int64, fn func(dbfile.Record) error) error {
	err := db.ForEachRecord(ctx, from, func(r dbfile.Record) error {
		if r.Main > to {
			return errStop
		}
		return fn(r)
	})
	if errors.Is(err, errStop) {
		return nil
	}
	return err
}

// forEachAt calls fn for the record that wrote the given key at the given revision.
func forEachAt(ctx context.Context, db dbfile.Records, revision int64, key []byte, fn func(dbfile.Record) error) error {
	return forEachUntil(ctx, db, revision, revision, func(r dbfile.Record) error {
		if r.Tombstone || !bytes.Equal(r.Key, key) {
			return nil
		}
		return fn(r)
	})
}
