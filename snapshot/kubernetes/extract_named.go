package kubernetes

import (
	"context"
	"errors"
	"slices"

	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// A Member is a running etcd member.
type Member interface {
	// Read returns an excerpt with the given ranges for each of the revisions, in one request. Revision 0 means the newest.
	Read(ctx context.Context, ranges []dbfile.Range, revisions ...int64) ([]*dbfile.Excerpt, error)
}

// ReadNamed reads from a member all that [Extract] needs for an object that o selects by name. selected has the state at
// o.Revision, or the newest state if that is 0. present has the newest state, and is meant for [ExtractOptions.Present].
//
// It sends one request, and one more to look up the group of a custom type if the selector has none.
//
// After an error, use a snapshot. In particular, ReadNamed fails if the object is missing or is being deleted, because only the
// history in a snapshot tells when the deletion began.
func ReadNamed(ctx context.Context, m Member, o ExtractOptions) (selected, present *dbfile.Excerpt, err error) {
	if !o.Selector.HasName() {
		return nil, nil, errors.New("no object is selected by name")
	}

	candidates := o.Selector.Candidates(nil)
	if len(candidates) == 0 {
		custom, err := readCustomTypes(ctx, m, o)
		if err != nil {
			return nil, nil, err
		}
		candidates = o.Selector.Candidates(custom)
	}

	excerpts, err := m.Read(ctx, rangesFor(o.Prefix, candidates), slices.Compact([]int64{o.Revision, 0})...)
	if err != nil {
		return nil, nil, err
	}

	selected, present = excerpts[0], excerpts[len(excerpts)-1]
	if err := checkNeedsNoHistory(ctx, selected, o); err != nil {
		return nil, nil, err
	}
	return selected, present, nil
}

// readCustomTypes returns the types that have a CustomResourceDefinition at o.Revision.
func readCustomTypes(ctx context.Context, m Member, o ExtractOptions) (types []objects.Type, _ error) {
	excerpts, err := m.Read(ctx, []dbfile.Range{keysOf(o.Prefix, objects.Definitions)}, o.Revision)
	if err != nil {
		return nil, err
	}

	err = excerpts[0].ForEachRecord(ctx, 0, func(r dbfile.Record) error {
		id, _ := objects.ParseKey(o.Prefix, r.Key)
		types = append(types, definedType(id.Name))
		return nil
	})
	return types, err
}

// rangesFor returns the keys of the candidates, and the keys that tell which API versions are served; see [versions].
func rangesFor(prefix string, candidates []objects.ID) []dbfile.Range {
	// This range comes first, so that it does not replace the value of a candidate that is an APIService.
	ranges := []dbfile.Range{keysOf(prefix, objects.APIServices)}

	for _, id := range candidates {
		definition := objects.ID{Type: objects.Definitions, Name: id.Type.String()}
		for _, wanted := range []objects.ID{id, definition} {
			if r := (dbfile.Range{Key: objects.Key(prefix, wanted)}); !slices.Contains(ranges, r) {
				ranges = append(ranges, r)
			}
		}
	}
	return ranges
}

// keysOf returns the range with the keys of all objects of a type, without their values.
func keysOf(prefix string, t objects.Type) dbfile.Range {
	return dbfile.Range{Key: objects.Key(prefix, objects.ID{Type: t}) + "/", IsPrefix: true, KeysOnly: true}
}

// checkNeedsNoHistory fails unless the excerpt has a selected object, and no selected object is marked for deletion.
func checkNeedsNoHistory(ctx context.Context, excerpt *dbfile.Excerpt, o ExtractOptions) error {
	found := false
	err := excerpt.ForEachRecord(ctx, 0, func(r dbfile.Record) error {
		id, ok := objects.ParseKey(o.Prefix, r.Key)
		if !ok || !o.Selector.Selects(id) {
			return nil
		}

		found = true
		if o.Decrypter.isMarked(r) {
			return errors.New("the object is being deleted")
		}
		return nil
	})

	if err == nil && !found {
		return errors.New("the object was not found by its name")
	}
	return err
}
