package cri

import (
	"io/fs"
	"regexp"
	"strings"
)

// settings are the files that can name the socket, by descending priority: a flag of kubelet overrides its configuration. kubeadm has
// written it to instance-config.yaml since 1.34.
var settings = []string{
	"etc/default/kubelet", "etc/sysconfig/kubelet", "var/lib/kubelet/kubeadm-flags.env",
	"var/lib/kubelet/instance-config.yaml", "var/lib/kubelet/config.yaml", "etc/crictl.yaml",
}

// setting matches --container-runtime-endpoint, containerRuntimeEndpoint and crictl's runtime-endpoint, outside of comments.
var setting = regexp.MustCompile(`(?mi)^[^#\n]*runtime-?endpoint["']?[=: \t]+["']?(?:unix://)?(/[^\s"',]+)`)

// usual are the sockets of containerd, CRI-O and cri-dockerd, at which kubeadm looks, too.
var usual = []string{"/run/containerd/containerd.sock", "/run/crio/crio.sock", "/run/cri-dockerd.sock"}

// Socket returns the path of the socket at which the kubelet of a host reaches its container runtime, or "" if nothing shows one.
func Socket(root fs.FS) string {
	for _, name := range settings {
		text, _ := fs.ReadFile(root, name) // most hosts have only some of them
		if found := setting.FindSubmatch(text); found != nil {
			return string(found[1])
		}
	}
	for _, socket := range usual {
		if _, err := fs.Stat(root, strings.TrimPrefix(socket, "/")); err == nil {
			return socket
		}
	}
	return ""
}
