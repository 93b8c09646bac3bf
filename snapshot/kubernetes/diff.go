package kubernetes

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// DiffOptions selects the objects that [Diff] compares.
type DiffOptions struct {
	Prefix    string
	Selector  objects.Selector
	All       bool // include types that change constantly, such as events, leases and Pods
	Decrypter *Decrypter
}

// Difference describes an object that differs between two snapshots.
type Difference struct {
	Kind      string        `json:"change"` // created, changed or deleted
	Type      string        `json:"type"`
	Namespace string        `json:"namespace,omitempty"`
	Name      string        `json:"name"`
	Fields    []FieldChange `json:"fields,omitempty"`
	Unread    string        `json:"unread,omitempty"` // why the fields of a changed object are unknown
}

// FieldChange describes a field that differs between two versions of an object. For a Secret, the values are omitted.
type FieldChange struct {
	Field  string `json:"field"`
	Before any    `json:"before,omitempty"`
	After  any    `json:"after,omitempty"`
}

// Diff calls fn for each object that differs between two dbs. It ignores the status of objects, and the metadata that
// the server maintains. It uses at most 24 bytes of memory for each selected object.
func Diff(ctx context.Context, before, after *dbfile.File, o DiffOptions, fn func(Difference) error) error {
	d := &diff{comparison: newComparison(), options: o, newer: after, emit: fn}

	// Make three passes: index the old objects, report the created objects, and report the deleted and changed objects.
	for _, pass := range []struct {
		db  *dbfile.File
		add func(context.Context, dbfile.Record, objects.ID) error
	}{{before, d.remember}, {after, d.compare}, {before, d.describe}} {
		err := pass.db.ForEachLive(ctx, func(r dbfile.Record) error {
			id, ok := objects.ParseKey(o.Prefix, r.Key)
			if !ok || !o.Selector.Selects(id) {
				return nil
			}
			if !o.All && slices.Contains(noisyTypes, id.Type.String()) {
				return nil
			}
			return pass.add(ctx, r, id)
		})
		if err != nil {
			return err
		}
	}

	return nil
}

type diff struct {
	comparison
	options DiffOptions
	newer   *dbfile.File
	emit    func(Difference) error
}

func difference(kind string, id objects.ID) Difference {
	return Difference{Kind: kind, Type: id.Type.String(), Namespace: id.Namespace, Name: id.Name}
}

func (d *diff) remember(_ context.Context, r dbfile.Record, _ objects.ID) error {
	d.addBefore(r)
	return nil
}

func (d *diff) compare(_ context.Context, r dbfile.Record, id objects.ID) error {
	if !d.addAfter(r) {
		return d.emit(difference(Created, id))
	}
	return nil
}

// describe emits a Difference if an object of the old db was deleted or changed in the new db.
func (d *diff) describe(ctx context.Context, r dbfile.Record, id objects.ID) error {
	now := d.after(r.Key)
	if now.same {
		return nil
	}
	if !now.exists {
		return d.emit(difference(Deleted, id))
	}

	before, err := d.fields(r)
	var after map[string]any
	readErr := forEachAt(ctx, d.newer, now.revision, r.Key, func(r dbfile.Record) error {
		if err == nil {
			after, err = d.fields(r)
		}
		return nil
	})
	if readErr != nil {
		return readErr
	}

	changed := difference(Changed, id)
	if err != nil {
		changed.Unread = err.Error()
		return d.emit(changed)
	}

	changed.Fields = differences("", before, after)
	if len(changed.Fields) == 0 {
		return nil
	}

	if id.Type == (objects.Type{Resource: "secrets"}) {
		for i := range changed.Fields {
			changed.Fields[i].Before = nil
			changed.Fields[i].After = nil
		}
	}

	return d.emit(changed)
}

// fields returns the fields of an object, except fields set by the server or a controller.
func (d *diff) fields(r dbfile.Record) (map[string]any, error) {
	o, err := d.options.Decrypter.object(r)
	if err != nil {
		return nil, err
	}

	if stable, ok := stableKind(o.GroupVersionKind()); ok {
		// An upgrade can rewrite an object in a newer API version. Convert it, so that this does not show as a difference.
		_ = toStable(o, stable)
	}

	remove(o, "status")
	for _, name := range []string{"managedFields", "generation", "uid", "creationTimestamp"} {
		remove(o, "metadata", name)
	}

	return o.Object, nil
}

// differences compares two values recursively, and returns the differing fields with their paths.
func differences(path string, before, after any) (all []FieldChange) {
	switch b := before.(type) {
	case map[string]any:
		a, ok := after.(map[string]any)
		if !ok {
			break
		}

		names := maps.Clone(b)
		maps.Copy(names, a)
		for _, name := range slices.Sorted(maps.Keys(names)) {
			all = append(all, differences(strings.TrimPrefix(path+"."+name, "."), b[name], a[name])...)
		}
		return all
	case []any:
		a, ok := after.([]any)
		if !ok || len(a) != len(b) {
			break
		}

		for i := range b {
			all = append(all, differences(fmt.Sprintf("%s[%d]", path, i), b[i], a[i])...)
		}
		return all
	}

	if reflect.DeepEqual(before, after) {
		return nil
	}
	return []FieldChange{{path, before, after}}
}
