package cri

import (
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/kubeadmversion"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/textfile"
)

// settings are the files of kubeadm that can name the socket, by descending priority. They override the configuration of kubelet.
var settings = []string{
	"etc/default/kubelet", "etc/sysconfig/kubelet", "var/lib/kubelet/kubeadm-flags.env", kubeadmversion.SocketFile,
}

// setting matches --container-runtime-endpoint, containerRuntimeEndpoint and crictl's runtime-endpoint, outside of comments.
var setting = regexp.MustCompile(`(?mi)^[^#\n]*runtime-?endpoint["']?[=: \t]+["']?(?:unix://)?(/[^\s"',]+)`)

// usual are the sockets at which kubeadm looks, too, with the names of their runtimes in the status of a Node.
var usual = []struct{ runtime, socket string }{
	{"containerd", "/run/containerd/containerd.sock"}, {"cri-o", "/run/crio/crio.sock"}, {"docker", "/run/cri-dockerd.sock"},
}

// Socket returns the path of the socket at which the kubelet of a host reaches its container runtime, or "" if nothing shows one.
func Socket(root fs.FS) string {
	if named := namedSockets(root); len(named) > 0 {
		return named[0]
	}
	for _, u := range usual {
		if exists(root, u.socket) {
			return u.socket
		}
	}
	return ""
}

// Choose returns the socket for a new kubelet. It prefers the socket in the host's settings, then the runtime of the old Nodes.
// Without a setting, it returns "" if the host has fewer than two sockets, and an error if the old Nodes do not select exactly one.
func Choose(root fs.FS, runtimes []string) (string, error) {
	for _, socket := range namedSockets(root) {
		if exists(root, socket) {
			return socket, nil
		}
	}
	var present, asBefore []string
	for _, u := range usual {
		if !exists(root, u.socket) {
			continue
		}
		present = append(present, u.socket)
		if slices.Contains(runtimes, u.runtime) {
			asBefore = append(asBefore, u.socket)
		}
	}
	switch {
	case len(present) < 2:
		return "", nil
	case len(asBefore) == 1:
		return asBefore[0], nil
	}
	return "", fail.WithHint(fail.Usagef("found the sockets of several container runtimes on this host: %s", strings.Join(present, ", ")),
		"find out which socket kubelet uses, and set it in /etc/crictl.yaml, for example: runtime-endpoint: unix://%s", present[0])
}

// namedSockets returns the sockets in the settings of kubelet, and then that of crictl.
func namedSockets(root fs.FS) []string {
	sockets := socketsIn(root, settings...)
	if socket := strings.TrimPrefix(staticpod.ReadKubelet(root).Runtime, "unix://"); strings.HasPrefix(socket, "/") {
		sockets = append(sockets, socket)
	}
	return append(sockets, socketsIn(root, "etc/crictl.yaml")...)
}

func socketsIn(root fs.FS, files ...string) (sockets []string) {
	for _, name := range files {
		text, _ := textfile.ReadFS(root, name) // most hosts have only some of them
		if found := setting.FindSubmatch(text); found != nil {
			sockets = append(sockets, string(found[1]))
		}
	}
	return sockets
}

func exists(root fs.FS, socket string) bool {
	_, err := fs.Stat(root, strings.TrimPrefix(socket, "/"))
	return err == nil
}
