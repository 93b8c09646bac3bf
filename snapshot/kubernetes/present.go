package kubernetes

import (
	"context"
	"math"
	"reflect"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// present compares the extracted objects with the objects in the running cluster.
type present struct {
	comparison
	db dbfile.Records
}

// readPresent compares the objects that s has found in db with the running cluster. It also updates s.versions to the
// API versions that the running cluster serves.
func readPresent(ctx context.Context, db dbfile.Records, s *search) (*present, error) {
	p := &present{newComparison(), s.options.Present}
	err := forEachUntil(ctx, db, 0, s.options.Revision, func(r dbfile.Record) error {
		if s.shouldExtract(r) {
			p.addBefore(r)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	clear(s.versions.served)
	return p, p.db.ForEachLiveAt(ctx, math.MaxInt64, func(r dbfile.Record) error {
		p.addAfter(r)
		id, _ := objects.ParseKey(s.options.Prefix, r.Key)
		s.versions.add(p.db, r, id)
		return nil
	})
}

// isUnchanged reports whether the running cluster has exactly the same value as r.
func (p *present) isUnchanged(r dbfile.Record) bool { return p.after(r.Key).same }

// object returns the running cluster's version of the object in r, or nil if the object does not exist there.
func (p *present) object(ctx context.Context, r dbfile.Record, d *Decrypter) (now *object, err error) {
	at := p.after(r.Key)
	if !at.exists {
		return nil, nil
	}

	readErr := forEachAt(ctx, p.db, at.revision, r.Key, func(r dbfile.Record) error {
		now, err = d.objectToApply(r)
		return nil
	})
	if readErr != nil {
		return nil, readErr
	}

	return now, err
}

// compare compares an object from the snapshot with the same object in the running cluster. The object is wanted if the
// cluster lacks it and o.Missing is set, or if it differs in the cluster and o.Changed is set. compare turns a wanted
// object into a manifest, in place.
func (e *Extracted) compare(
	ctx context.Context, r dbfile.Record, id objects.ID, stored *object, o ExtractOptions,
) (wanted bool, err error) {
	now, err := e.present.object(ctx, r, o.Decrypter)
	switch {
	case err != nil:
		return false, err
	case now != nil && now.GetDeletionTimestamp() != nil:
		e.Ending++
		return false, nil
	case now == nil && !o.Missing, now != nil && !o.Changed:
		e.Same++
		return false, nil
	}

	if err := e.versions.convert(ctx, id, stored); err != nil {
		return false, err
	}
	if now == nil {
		clean(id, stored, o.KeepAddresses)
		return true, nil
	}

	if err := e.versions.convert(ctx, id, now); err != nil {
		return false, err
	}
	createdAgain := stored.GetUID() != now.GetUID()
	cleanForReplace(id, stored, now, createdAgain)
	cleanForReplace(id, now, now, createdAgain)

	if reflect.DeepEqual(stored.Object, now.Object) {
		e.Same++
		return false, nil
	}
	return true, nil
}

// cleanForReplace is like clean, but prepares o to replace an existing object with kubectl replace. The replacement should
// change only the fields that clients set. cleanForReplace therefore copies the owner references and controller annotations
// from the existing object to o.
func cleanForReplace(id objects.ID, o, now *object, createdAgain bool) {
	// Read the owners and annotations of the existing object before o is modified, because o and now may point to the same
	// object.
	owners := now.GetOwnerReferences()
	annotations := now.GetAnnotations()

	if createdAgain {
		// A recreated object has different addresses and a different generated selector.
		clean(id, o, false)
		if id.Type.String() == "services" {
			removeImmutable(o)
		}
	} else {
		delete(o.Object, "status")
		for _, name := range []string{"creationTimestamp", "generation", "managedFields", "resourceVersion", "selfLink", "uid"} {
			remove(o, "metadata", name)
		}
	}

	o.SetOwnerReferences(owners)
	for _, name := range controllerAnnotations {
		remove(o, "metadata", "annotations", name)
		if value, ok := annotations[name]; ok {
			_ = unstructured.SetNestedField(o.Object, value, "metadata", "annotations", name) // fails only if annotations is not a map
		}
	}
	if len(o.GetAnnotations()) == 0 {
		o.SetAnnotations(nil)
	}
}
