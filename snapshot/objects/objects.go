// Package objects finds Kubernetes objects in an etcd db.
//
// kube-apiserver encodes the type, namespace and name of an object in its etcd key. Most of this package therefore
// works even if the values are encrypted at rest. It reads the db through [dbfile], which treats the file as untrusted.
package objects

import (
	"path"
	"strings"
)

// DefaultPrefix is the default of kube-apiserver's --etcd-prefix.
const DefaultPrefix = "/registry"

// Type is a Kubernetes resource type, such as deployments in the group apps.
type Type struct {
	Group    string // empty for the core group, and for built-in types unknown to etcdha
	Resource string // plural, in lower case
}

// String returns the type in kubectl's notation, such as "pods" or "deployments.apps".
func (t Type) String() string {
	if t.Group == "" {
		return t.Resource
	}
	return t.Resource + "." + t.Group
}

// ID identifies an object in a cluster.
type ID struct {
	Type
	Namespace string // empty for a cluster-scoped object
	Name      string
}

// String returns the type and name in kubectl's notation, such as "deployments.apps/web". It omits the namespace.
func (id ID) String() string { return id.Type.String() + "/" + id.Name }

// ParseKey returns the ID of the object stored under an etcd key. prefix is kube-apiserver's --etcd-prefix. ok is false
// for keys that hold no object, such as the keys of other programs and kube-apiserver's internal keys.
func ParseKey(prefix string, key []byte) (id ID, ok bool) {
	rest, ok := strings.CutPrefix(string(key), strings.TrimSuffix(path.Join("/", prefix), "/")+"/")
	if !ok {
		return ID{}, false
	}

	parts := strings.Split(rest, "/")
	id.Type, parts, ok = parseType(parts)
	if !ok {
		return ID{}, false
	}

	switch len(parts) {
	case 1:
		id.Name = parts[0]
	case 2:
		id.Namespace = parts[0]
		id.Name = parts[1]
	}
	return id, id.Name != ""
}

// parseType parses the type from the leading path elements of a key, and returns the remaining elements.
// A group is recognized by its dot. Keys have these forms:
//
//	pods/NAMESPACE/NAME
//	GROUP/RESOURCE/NAMESPACE/NAME          custom resources, and types of the aggregator
//	GROUP/GROUP/RESOURCE/NAMESPACE/NAME    an aggregated apiserver that stores its objects here, too
func parseType(parts []string) (Type, []string, bool) {
	if len(parts) > 2 && isGroup(parts[0]) && isGroup(parts[1]) {
		parts = parts[1:]
	}

	if isGroup(parts[0]) {
		if len(parts) < 3 {
			return Type{}, nil, false
		}
		return Type{Group: parts[0], Resource: parts[1]}, parts[2:], true
	}

	if parts[0] == "services" && len(parts) > 1 {
		parts = append([]string{parts[0] + "/" + parts[1]}, parts[2:]...)
	}
	t, ok := builtIn(parts[0])
	return t, parts[1:], ok
}

func isGroup(part string) bool { return strings.Contains(part, ".") }
