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

// Kubelet holds the kubelet settings that affect static pods. A setting that was not found is "".
type Kubelet struct {
	PodPath string `json:"staticPodPath"`
	Runtime string `json:"containerRuntimeEndpoint"`
}

// ReadKubelet reads kubelet's settings from the flags in its unit and from its --config file. Without that flag, it
// reads the file [KubeletSettings].
func ReadKubelet(host fs.FS) (k Kubelet) {
	flags := kubeletFlags(host)
	data, _ := readFile(host, cmp.Or(flags["--config"], KubeletSettings)) // a new host has no configuration file
	_ = yaml.Unmarshal(data, &k)                                          // an invalid file is treated as empty

	k.Runtime = cmp.Or(flags["--container-runtime-endpoint"], k.Runtime)
	k.PodPath = path.Clean(cmp.Or(flags["--pod-manifest-path"], k.PodPath))
	if !path.IsAbs(k.PodPath) {
		k.PodPath = ""
	}
	return k
}

// IsWatched reports whether the kubelet of a host is set up to run the manifests in [Dir].
func IsWatched(host fs.FS) bool { return isSame(host, ReadKubelet(host).PodPath, Dir) }

// kubeletFlags returns the values of the flags in kubelet's unit, by flag name. Errors in the unit are ignored.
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
