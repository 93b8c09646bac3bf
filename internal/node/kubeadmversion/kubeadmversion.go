// Package kubeadmversion collects the differences between kubeadm versions. Where possible, it inspects a file instead
// of the version number, because feature gates and upgrades make the version number unreliable.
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

// IsKnownAPI reports whether etcdha supports the apiVersion of a kubeadm configuration. The group prefix is optional.
func IsKnownAPI(api string) bool {
	return HasArgumentMaps(api) || strings.TrimPrefix(api, group) == "v1beta4"
}

// HasArgumentMaps reports whether extraArgs are maps in the given apiVersion. Since v1beta4, they are lists of names and values.
func HasArgumentMaps(api string) bool {
	return slices.Contains([]string{"v1beta2", "v1beta3"}, strings.TrimPrefix(api, group))
}

// LearnerPatch returns the patch release that a kubeadm version must be upgraded to, so that "kubeadm join" reuses an
// existing learner with the same peer URL. It returns "" if no upgrade is needed. The fix is Kubernetes pull request
// 127491, which shipped in the patch releases of October 2024.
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

// AdminKubeconfigs are the administrator kubeconfigs, most privileged first. "kubeadm init" has written
// super-admin.conf since 1.29.
var AdminKubeconfigs = []string{"/etc/kubernetes/super-admin.conf", "/etc/kubernetes/admin.conf"}

// DryRun returns two commands to execute in a temporary working directory. run executes a phase of "kubeadm init"
// without changing the host. move finds the resulting file and moves it to dir. Up to 1.31, kubeadm writes the file to
// a subdirectory with a random name.
func DryRun(phase []string, file, dir string) (run, move []string) {
	run = slices.Concat([]string{"env", "KUBEADM_INIT_DRYRUN_DIR=."}, phase, []string{"--dry-run"})
	return run, []string{"find", ".", "-name", file, "-exec", "mv", "-t", dir, "{}", "+"}
}

// These constants name the places where kubeadm records the socket of the container runtime.
const (
	// SocketAnnotation is the Node annotation that holds the runtime's socket up to kubeadm 1.33. "kubeadm init" writes
	// it in the upload-config phase, which a recovery has to skip.
	SocketAnnotation = "kubeadm.alpha.kubernetes.io/cri-socket"

	// SocketFile is the file that holds the runtime's socket since kubeadm 1.34, or with the feature gate
	// NodeLocalCRISocket. The path is relative to the host's root.
	SocketFile = "var/lib/kubelet/instance-config.yaml"
)

// NeedsSocketAnnotation reports whether "kubeadm upgrade" and "kubeadm reset" need [SocketAnnotation] on this host. The
// host's kubelet must already be set up.
func NeedsSocketAnnotation(root fs.FS) bool {
	_, err := fs.Stat(root, SocketFile)
	return err != nil
}
