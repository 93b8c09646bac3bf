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

// settingsFiles are the kubeadm files that can specify the runtime's socket, by descending priority. They override
// kubelet's configuration file.
var settingsFiles = []string{
	"etc/default/kubelet", "etc/sysconfig/kubelet", "var/lib/kubelet/kubeadm-flags.env", kubeadmversion.SocketFile,
}

// socketSetting matches --container-runtime-endpoint, containerRuntimeEndpoint and crictl's runtime-endpoint, outside of comments.
var socketSetting = regexp.MustCompile(`(?mi)^[^#\n]*runtime-?endpoint["']?[=: \t]+["']?(?:unix://)?(/[^\s"',]+)`)

// defaultSockets are the well-known runtime sockets, which kubeadm also tries. Each runtime is named as in the status of a Node.
var defaultSockets = []struct{ runtime, socket string }{
	{"containerd", "/run/containerd/containerd.sock"}, {"cri-o", "/run/crio/crio.sock"}, {"docker", "/run/cri-dockerd.sock"},
}

// Socket returns the path of the container runtime socket that the host's kubelet uses, or "" if no socket is found.
func Socket(root fs.FS) string {
	if named := configuredSockets(root); len(named) > 0 {
		return named[0]
	}

	for _, u := range defaultSockets {
		if exists(root, u.socket) {
			return u.socket
		}
	}
	return ""
}

// Choose returns the container runtime socket for a new kubelet. runtimes names the runtimes that the cluster's Nodes
// used before.
//
// An existing socket that is named in the host's settings always wins. Otherwise, Choose returns "" if the host has
// fewer than two sockets. If the host has several sockets, exactly one must belong to runtimes, or Choose returns an
// error.
func Choose(root fs.FS, runtimes []string) (string, error) {
	for _, socket := range configuredSockets(root) {
		if exists(root, socket) {
			return socket, nil
		}
	}

	var present, usedBefore []string
	for _, u := range defaultSockets {
		if !exists(root, u.socket) {
			continue
		}
		present = append(present, u.socket)
		if slices.Contains(runtimes, u.runtime) {
			usedBefore = append(usedBefore, u.socket)
		}
	}

	switch {
	case len(present) < 2:
		return "", nil
	case len(usedBefore) == 1:
		return usedBefore[0], nil
	}
	return "", fail.WithHint(fail.Usagef("found the sockets of several container runtimes on this host: %s", strings.Join(present, ", ")),
		"find out which socket kubelet uses, and set it in /etc/crictl.yaml, for example: runtime-endpoint: unix://%s", present[0])
}

// configuredSockets returns the sockets named in kubelet's settings, followed by the socket named in crictl's settings.
func configuredSockets(root fs.FS) []string {
	sockets := socketsIn(root, settingsFiles...)
	if socket := strings.TrimPrefix(staticpod.ReadKubelet(root).Runtime, "unix://"); strings.HasPrefix(socket, "/") {
		sockets = append(sockets, socket)
	}
	return append(sockets, socketsIn(root, "etc/crictl.yaml")...)
}

func socketsIn(root fs.FS, files ...string) (sockets []string) {
	for _, name := range files {
		text, _ := textfile.ReadFS(root, name) // most hosts lack some of these files
		if found := socketSetting.FindSubmatch(text); found != nil {
			sockets = append(sockets, string(found[1]))
		}
	}
	return sockets
}

func exists(root fs.FS, socket string) bool {
	_, err := fs.Stat(root, strings.TrimPrefix(socket, "/"))
	return err == nil
}
