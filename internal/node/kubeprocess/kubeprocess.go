// Package kubeprocess recognises processes of Kubernetes by their command lines.
package kubeprocess

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// apiServer matches the name of kube-apiserver's program, with an optional version or platform. Package etcdservers finds
// it by the same names in units and manifests.
var apiServer = regexp.MustCompile(`^kube-apiserver($|[-_.]?v?[0-9]|(-linux)?-[a-z]+64(le)?$)`)

// IsAPIServer reports whether a command line is that of a kube-apiserver itself, and not of a shell or a runner around it.
func IsAPIServer(args []string) bool {
	if len(args) == 0 {
		return false
	}
	switch name := path.Base(args[0]); name {
	case "hyperkube":
		return len(args) > 1 && (args[1] == "apiserver" || args[1] == "kube-apiserver")
	case "apiserver": // extensions of the API have this name too, but no etcd of their own
		return slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--etcd-servers") })
	default:
		return apiServer.MatchString(name)
	}
}
