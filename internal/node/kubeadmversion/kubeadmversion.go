// Package kubeadmversion has all that differs between versions of kubeadm. Where a file shows the difference, the file decides and
// not the version number: feature gates and upgrades separate the two.
package kubeadmversion

import (
	"io/fs"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"
)

const group = "kubeadm.k8s.io/"

// API returns the apiVersion of the configuration that kubeadm 1.minor writes.
func API(minor uint) string {
	if minor < 31 {
		return group + "v1beta3"
	}
	return group + "v1beta4"
}

// IsKnownAPI reports whether the form of a configuration is known. The group of its apiVersion is optional.
func IsKnownAPI(api string) bool {
	return HasArgumentMaps(api) || strings.TrimPrefix(api, group) == "v1beta4"
}

// HasArgumentMaps reports whether extraArgs are maps in a configuration. Since v1beta4, they are lists of names and values.
func HasArgumentMaps(api string) bool {
	return slices.Contains([]string{"v1beta2", "v1beta3"}, strings.TrimPrefix(api, group))
}

// LearnerPatch returns the first patch release whose kubeadm join takes over a learner with its peer URL, if a version is older than that.
// Otherwise it returns "". The fix is pull request 127491 of Kubernetes, which was in the patch releases of October 2024.
func LearnerPatch(text string) string {
	v, err := version.ParseGeneric(text)
	if err != nil || v.Minor() > 31 {
		return ""
	}
	first := map[uint]string{29: "1.29.10", 30: "1.30.6", 31: "1.31.2"}[v.Minor()]
	if first == "" {
		first = "1.28.15"
	}
	if v.AtLeast(version.MustParseGeneric(first)) {
		return ""
	}
	return first
}

// AdminKubeconfigs are the kubeconfigs of administrators, by descending permissions. kubeadm init has written the first since 1.29.
var AdminKubeconfigs = []string{"/etc/kubernetes/super-admin.conf", "/etc/kubernetes/admin.conf"}

// DryRun returns two commands for a temporary working directory. The first runs a phase of kubeadm init without changing the host.
// The second moves the resulting file to dir. Up to 1.31, kubeadm writes it to a subdirectory with a random name.
func DryRun(phase []string, file, dir string) (run, move []string) {
	run = slices.Concat([]string{"env", "KUBEADM_INIT_DRYRUN_DIR=."}, phase, []string{"--dry-run"})
	return run, []string{"find", ".", "-name", file, "-exec", "mv", "-t", dir, "{}", "+"}
}

// Where kubeadm records the socket of the container runtime.
const (
	// SocketAnnotation is on the Node up to 1.33. kubeadm init writes it in the phase upload-config, which a recovery has to skip.
	SocketAnnotation = "kubeadm.alpha.kubernetes.io/cri-socket"
	// SocketFile replaces it since 1.34, or with the feature gate NodeLocalCRISocket. It is relative to the root of the host.
	SocketFile = "var/lib/kubelet/instance-config.yaml"
)

// NeedsSocketAnnotation reports whether kubeadm upgrade and kubeadm reset need [SocketAnnotation] on a host whose kubelet is set up.
func NeedsSocketAnnotation(root fs.FS) bool {
	_, err := fs.Stat(root, SocketFile)
	return err != nil
}
