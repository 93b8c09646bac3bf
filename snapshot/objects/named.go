package objects

import (
	"path"
	"slices"
)

// The built-in types that kube-apiserver stores under their group, as it does with custom resources.
var (
	APIServices = Type{Group: "apiregistration.k8s.io", Resource: "apiservices"}
	Definitions = Type{Group: "apiextensions.k8s.io", Resource: "customresourcedefinitions"}
)

// Key returns the etcd key under which kube-apiserver stores an object. It is the inverse of [ParseKey].
func Key(prefix string, id ID) string {
	return path.Join("/", prefix, id.directory(), id.Namespace, id.Name)
}

// directory returns the part of a key that names the type.
func (t Type) directory() string {
	if builtInTypes[t.Resource] != t {
		return path.Join(t.Group, t.Resource)
	}

	for name, resource := range storedAs {
		if resource == t.Resource {
			return name
		}
	}
	return t.Resource
}

// HasName reports whether the selector was made from an argument of the form TYPE/NAME.
func (s Selector) HasName() bool { return s.name != "" }

// Names reports whether the selector selects an object by its full name. That includes the namespace, if the object has one.
func (s Selector) Names(id ID) bool {
	isInScope := id.Namespace == "" || s.namespace != ""
	return s.HasName() && isInScope && s.Selects(id)
}

// Candidates returns the objects that a selector with a name can mean. The selector does not know the plural of its type, or
// whether the type has namespaces, so most candidates do not exist.
//
// If TYPE is not built in and has no group, the candidates come from custom, which lists the custom types of the cluster.
func (s Selector) Candidates(custom []Type) (ids []ID) {
	types := slices.Concat(custom, []Type{APIServices, Definitions})
	if s.group != anyGroup {
		types = nil
		for _, resource := range s.resources {
			types = append(types, Type{Group: s.group, Resource: resource})
		}
	}

	for _, t := range types {
		for _, namespace := range slices.Compact([]string{"", s.namespace}) {
			if id := (ID{Type: t, Namespace: namespace, Name: s.name}); s.Names(id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}
