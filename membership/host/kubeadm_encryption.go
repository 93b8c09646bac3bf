package host

import (
	"cmp"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"

	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

const (
	encryptionFlag = "encryption-provider-config"
	reloadFlag     = encryptionFlag + "-automatic-reload"
)

// KubeadmEncryption describes how a kube-apiserver Pod is configured for encryption at rest. The ClusterConfiguration
// often lacks these settings, because the Kubernetes documentation enables encryption by editing the manifest.
type KubeadmEncryption struct {
	File string // path of the encryption configuration on the host

	inPod   string
	reloads bool
	mounts  staticpod.Mounts
	names   map[string]string // volume names by mount path
}

func encryptionOf(pod *corev1.Pod) (all []KubeadmEncryption) {
	for _, c := range pod.Spec.Containers {
		args := slices.Concat(c.Command, c.Args)
		e := KubeadmEncryption{mounts: make(staticpod.Mounts), names: make(map[string]string)}
		e.inPod, _ = (&etcdservers.File{Args: args}).Value("--" + encryptionFlag)
		e.reloads = slices.Contains(args, "--"+reloadFlag) || slices.Contains(args, "--"+reloadFlag+"=true")

		for _, m := range c.VolumeMounts {
			for _, v := range pod.Spec.Volumes {
				if at := path.Clean(m.MountPath); v.Name == m.Name && v.HostPath != nil {
					e.mounts[at] = path.Join(v.HostPath.Path, m.SubPath)
					e.names[at] = v.Name
				}
			}
		}

		e.File, _ = e.mounts.OnHost(e.inPod)
		if e.File != "" {
			all = append(all, e)
		}
	}
	return all
}

// EncryptionHere returns the newest entry of c.Encryption whose encryption configuration file exists on this host, or nil.
// Other entries are of no use, because kube-apiserver does not start if its encryption configuration file is missing.
func (c *KubeadmCluster) EncryptionHere() *KubeadmEncryption {
	for _, e := range c.Encryption {
		if HasContent(e.File) {
			return &e
		}
	}
	return nil
}

// LosesEncryption reports whether the cluster encrypts at rest, but a kube-apiserver that kubeadm sets up on this host would
// not. patches is the directory of kubeadm's patches, or "".
func (c *KubeadmCluster) LosesEncryption(patches string) bool {
	isConfigured := strings.Contains(c.Configuration, encryptionFlag) || isPatched(patches, encryptionFlag)
	return len(c.Encryption) > 0 && c.EncryptionHere() == nil && !isConfigured
}

// setEncryption adds kube-apiserver's flags and volumes for encryption at rest to a ClusterConfiguration. It does nothing if
// the ClusterConfiguration or a kubeadm patch already sets --encryption-provider-config.
func (c *KubeadmCluster) setEncryption(root *yaml.Node, patches string) error {
	e := c.EncryptionHere()
	if e == nil || isPatched(patches, encryptionFlag) {
		return nil
	}

	apiServer := valueIn(root, "apiServer", yaml.MappingNode)
	arguments := extraArguments(root, apiServer)
	if hasArgument(arguments, encryptionFlag) {
		return nil
	}

	setArgument(arguments, encryptionFlag, e.inPod)
	if e.reloads {
		setArgument(arguments, reloadFlag, "true")
	}

	volumes := valueIn(apiServer, "extraVolumes", yaml.SequenceNode)
	for _, at := range e.neededMounts() {
		isSame := func(v *yaml.Node) bool { return path.Clean(valueIn(v, "mountPath", yaml.ScalarNode).Value) == at }
		if slices.ContainsFunc(volumes.Content, isSame) || isPatched(patches, at) {
			continue
		}

		// If kubeadm has a default volume with the same name, this volume replaces it.
		volume := new(yaml.Node)
		if err := volume.Encode(map[string]any{"name": e.names[at], "hostPath": e.mounts[at], "mountPath": at, "readOnly": true}); err != nil {
			return err
		}
		volumes.Content = append(volumes.Content, volume)
	}
	return nil
}

var kmsSocket = regexp.MustCompile(`unix://(/[^\s"',}]+)`)

// neededMounts returns the mount paths of the volumes that hold the encryption configuration and its KMS sockets.
func (e *KubeadmEncryption) neededMounts() []string {
	needed := []string{path.Clean(e.inPod)}
	// A read error is harmless. It occurs if the user is not root, and such a user cannot run kubeadm with the result anyway.
	content, _ := textfile.Read(e.File)
	for _, found := range kmsSocket.FindAllSubmatch(content, -1) {
		needed = append(needed, string(found[1]))
	}

	return slices.DeleteFunc(slices.Sorted(maps.Keys(e.mounts)), func(at string) bool {
		return !slices.ContainsFunc(needed, func(name string) bool { return strings.HasPrefix(name+"/", at+"/") })
	})
}

// isPatched reports whether any kube-apiserver patch in dir contains text.
func isPatched(dir, text string) bool {
	// Ignore the error. Most hosts have no patch directory, and if a patch is unreadable, kubeadm itself will report that.
	entries, _ := os.ReadDir(dir)
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		content, _ := textfile.Read(path.Join(dir, e.Name()))
		return strings.HasPrefix(e.Name(), "kube-apiserver") && strings.Contains(string(content), text)
	})
}

// KubeadmOmitsEncryption reports whether the apiserver uses encryption at rest, and would lose it if kubeadm
// regenerated its manifest.
func KubeadmOmitsEncryption(f *etcdservers.File, clusterConfiguration, patches string) bool {
	_, isEncrypting := f.Value("--" + encryptionFlag)
	return isEncrypting && !strings.Contains(clusterConfiguration, encryptionFlag) && !isPatched(patches, encryptionFlag)
}

// EncryptionFile returns the host path of the file that holds a kube-apiserver's keys for encryption at rest, or "" if
// there is none. f is the kube-apiserver's manifest or unit, and may be nil.
func EncryptionFile(f *etcdservers.File) string {
	if name, _ := cmp.Or(f, new(etcdservers.File)).Value("--" + encryptionFlag); path.IsAbs(name) {
		return f.HostPath(name)
	}
	return ""
}
