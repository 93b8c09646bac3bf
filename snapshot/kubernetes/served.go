package kubernetes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	apiextensionsv1 "k8s.io/apiextensions-api/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	apiversion "k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// A stored object keeps its API version until it is written again, even if no kube-apiserver serves that version anymore.

// versions tracks the API versions that a cluster serves.
type versions struct {
	decrypter   *Decrypter
	served      map[schema.GroupVersion]bool // derived from the APIService objects
	definitions map[objects.Type]definition  // the CustomResourceDefinition of each custom type
}

// definition holds the location of a CustomResourceDefinition and a few of its fields. The whole object is not kept,
// because it can take megabytes.
type definition struct {
	db       dbfile.Records
	key      string
	revision int64

	isRead     bool     // true once the fields below have been loaded
	served     []string // served API versions; empty if the definition is unreadable
	hasWebhook bool     // true if a webhook converts between the versions
}

func newVersions(d *Decrypter) *versions {
	return &versions{d, make(map[schema.GroupVersion]bool), make(map[objects.Type]definition)}
}

// add records an APIService or CustomResourceDefinition, and ignores other objects. It remembers deleted definitions
// too, because they can be extracted together with their custom resources.
func (v *versions) add(db dbfile.Records, r dbfile.Record, id objects.ID) {
	switch id.Type {
	case objects.APIServices:
		version, group, _ := strings.Cut(id.Name, ".")
		v.served[schema.GroupVersion{Group: group, Version: version}] = !r.Tombstone
	case objects.Definitions:
		if !r.Tombstone {
			v.definitions[definedType(id.Name)] = definition{db: db, key: string(r.Key), revision: r.Main}
		}
	}
}

// definedType returns the type that the CustomResourceDefinition with the given name defines.
func definedType(name string) objects.Type {
	resource, group, _ := strings.Cut(name, ".")
	return objects.Type{Group: group, Resource: resource}
}

// convert converts an object to an API version that the cluster serves.
func (v *versions) convert(ctx context.Context, id objects.ID, o *object) error {
	stored := o.GroupVersionKind()
	if d, ok := v.definitions[id.Type]; ok {
		if !d.isRead {
			if err := d.read(ctx, v.decrypter); err != nil {
				return err
			}
			v.definitions[id.Type] = d
		}

		served, err := d.version(stored.Version)
		o.SetAPIVersion(schema.GroupVersion{Group: stored.Group, Version: served}.String())
		return err
	}

	stable, ok := stableKind(stored)
	if !ok || v.served[stored.GroupVersion()] && introduced(stable) > v.minor() {
		return nil
	}
	return toStable(o, stable)
}

func (d *definition) read(ctx context.Context, decrypter *Decrypter) error {
	d.isRead = true
	return forEachAt(ctx, d.db, d.revision, []byte(d.key), func(r dbfile.Record) error {
		// Ignore errors here. They are reported when the definition itself is extracted.
		value, err := decrypter.Decrypt(r.Key, r.Value)
		if err != nil {
			return nil
		}
		content, err := decodeDefinition(value)
		if err != nil {
			return nil
		}

		for _, version := range content.Spec.Versions {
			if version.Served {
				d.served = append(d.served, version.Name)
			}
		}
		d.hasWebhook = content.Spec.Conversion != nil && content.Spec.Conversion.Strategy == apiextensionsv1.WebhookConverter
		return nil
	})
}

// version returns the API version in which a custom resource can be applied, given its stored version.
func (d *definition) version(stored string) (string, error) {
	if len(d.served) == 0 || slices.Contains(d.served, stored) {
		return stored, nil
	}
	if d.hasWebhook {
		return stored, fail.WithHint(fmt.Errorf(
			"stored in version %s, which the CRD no longer serves; only the CRD's conversion webhook can convert it to %s",
			stored, strings.Join(d.served, " or ")),
			"print it with --raw, and convert it to a served version by hand")
	}
	return slices.MaxFunc(d.served, apiversion.CompareKubeAwareVersionStrings), nil
}

// stableKind returns the v1 kind for a built-in type that is stored in an alpha or beta version. ok is false if the
// version is already stable, or if the type has no v1.
func stableKind(stored schema.GroupVersionKind) (kind schema.GroupVersionKind, ok bool) {
	if !strings.Contains(stored.Version, "alpha") && !strings.Contains(stored.Version, "beta") {
		return stored, false
	}

	groups := []string{stored.Group}
	if stored.Group == "extensions" { // its types have moved to other groups
		groups = []string{"apps", "networking.k8s.io"}
	}

	for _, group := range groups {
		kind = schema.GroupVersionKind{Group: group, Version: "v1", Kind: stored.Kind}
		// APIService needs a special case, because client-go's scheme does not include its group.
		if scheme.Scheme.Recognizes(kind) || kind.Kind == "APIService" {
			return kind, true
		}
	}

	return stored, false
}

// minor returns a lower bound for the cluster's minor version of Kubernetes.
func (v *versions) minor() (minor int) {
	for version, served := range v.served {
		if served {
			minor = max(minor, firstServedIn()[version])
		}
	}
	return minor
}

// firstServedIn returns, for each API group version, the first minor version of Kubernetes that serves it.
var firstServedIn = sync.OnceValue(func() map[schema.GroupVersion]int {
	first := make(map[schema.GroupVersion]int)
	for kind := range scheme.Scheme.AllKnownTypes() {
		version := kind.GroupVersion()
		minor := introduced(kind)
		if minor > 0 && (first[version] == 0 || minor < first[version]) {
			first[version] = minor
		}
	}
	return first
})

// introduced returns the minor version of Kubernetes that introduced the given kind and API version, or 0 if unknown.
func introduced(kind schema.GroupVersionKind) int {
	o, err := scheme.Scheme.New(kind)
	if t, ok := o.(interface{ APILifecycleIntroduced() (major, minor int) }); err == nil && ok {
		_, minor := t.APILifecycleIntroduced()
		return minor
	}
	return 0
}

// toStable converts an object to the stable version of its type.
func toStable(o *object, stable schema.GroupVersionKind) error {
	stored := o.GetAPIVersion()
	remove(o, "status") // the status fields can also differ between versions
	if change := conversions[stable.Kind]; change != nil {
		change(o)
	}

	if typed, err := scheme.Scheme.New(stable); err == nil {
		if err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(o.Object, typed, true); err != nil {
			return fail.WithHint(fmt.Errorf("stored as %s, which cannot be converted to %s: %w", stored, stable.GroupVersion(), err),
				"print it with --raw, and convert it by hand")
		}
	}

	o.SetAPIVersion(stable.GroupVersion().String())
	return nil
}
