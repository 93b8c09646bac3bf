package staticpod

import (
	"cmp"
	"io/fs"
	"path"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/node/systemdunit"
)

// KubeletSettings is the configuration that kubeadm writes for the kubelet of a node.
const KubeletSettings = "/var/lib/kubelet/config.yaml"

// Kubelet has the settings with which the kubelet of a host runs static pods. A setting that was not found is "".
type Kubelet struct {
	PodPath string `json:"staticPodPath"`
	Runtime string `json:"containerRuntimeEndpoint"`
}

// ReadKubelet reads the flags in kubelet's unit, and the configuration that they name. If they name none, it reads [KubeletSettings].
func ReadKubelet(host fs.FS) (k Kubelet) {
	flags := kubeletFlags(host)
	data, _ := readFile(host, cmp.Or(flags["--config"], KubeletSettings)) // a new host has none
	_ = yaml.Unmarshal(data, &k)                                          // invalid settings show nothing

	k.Runtime = cmp.Or(flags["--container-runtime-endpoint"], k.Runtime)
	k.PodPath = path.Clean(cmp.Or(flags["--pod-manifest-path"], k.PodPath))
	if !path.IsAbs(k.PodPath) {
		k.PodPath = ""
	}
	return k
}

// IsWatched reports whether the kubelet of a host is set up to run the manifests in [Dir].
func IsWatched(host fs.FS) bool { return isSame(host, ReadKubelet(host).PodPath, Dir) }

// kubeletFlags returns the values of the flags in kubelet's unit, as far as that can be read.
func kubeletFlags(host fs.FS) map[string]string {
	unit := systemdunit.Host{FS: host}.Lookup("kubelet.service")
	if unit == nil {
		return nil
	}
	commands, _ := unit.Commands()
	variables, _ := unit.Variables()

	flags := make(map[string]string)
	for _, c := range commands {
		words := c.Expand(variables.Value)
		for i, word := range words {
			name, value, isJoined := strings.Cut(word, "=")
			if !isJoined && i+1 < len(words) {
				value = words[i+1]
			}
			flags[name] = value
		}
	}
	return flags
}
