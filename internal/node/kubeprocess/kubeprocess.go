// Package kubeprocess recognizes Kubernetes processes by their command lines.
package kubeprocess

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// apiServer matches the name of the kube-apiserver binary, with an optional version or platform suffix. Package
// etcdservers recognizes the same names in units and manifests.
var apiServer = regexp.MustCompile(`^kube-apiserver($|[-_.]?v?[0-9]|(-linux)?-[a-z]+64(le)?$)`)

// IsAPIServer reports whether args is the command line of kube-apiserver itself, rather than of a shell or another wrapper.
func IsAPIServer(args []string) bool {
	if len(args) == 0 {
		return false
	}

	switch name := path.Base(args[0]); name {
	case "hyperkube":
		return len(args) > 1 && (args[1] == "apiserver" || args[1] == "kube-apiserver")
	case "apiserver": // extension API servers also use this name, but have no etcd of their own
		return slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--etcd-servers") })
	default:
		return apiServer.MatchString(name)
	}
}
