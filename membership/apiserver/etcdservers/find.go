package etcdservers

import (
	"io/fs"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
)

// unitNames are the services that run kube-apiserver, alone or as a part of another system.
var unitNames = []string{
	"kube-apiserver.service", "kubernetes-apiserver.service",
	"k3s.service", "rke2-server.service", "k0scontroller.service",
	"snap.microk8s.daemon-apiserver.service", "snap.microk8s.daemon-kubelite.service",
}

// foreignFiles hold the apiserver's flags in other systems.
var foreignFiles = []string{
	"/etc/rancher/k3s/config.yaml",
	"/etc/rancher/rke2/config.yaml",
	"/var/lib/rancher/rke2/agent/pod-manifests/kube-apiserver.yaml",
	"/var/snap/microk8s/current/args/kube-apiserver",
	"/etc/k0s/k0s.yaml",
}

// Find returns the files that may configure the apiserver of a host, as sorted absolute
// paths. fsys is the root of the host. The files are manifests that run kube-apiserver, its
// unit, and files of other systems: [Read] refuses those and says how to change the list
// there. The caller decides what to do about several files.
func Find(fsys fs.FS) ([]string, error) {
	var found []string
	for _, r := range readers {
		more, err := r.find(fsys)
		if err != nil {
			return nil, err
		}
		found = append(found, more...)
	}
	for _, name := range foreignFiles {
		if _, err := readFile(fsys, name); err == nil {
			found = append(found, name)
		}
	}
	slices.Sort(found)
	return slices.Compact(found), nil
}

// findUnits returns the units that run kube-apiserver.
func findUnits(fsys fs.FS) ([]string, error) {
	var found []string
	host := systemdunit.Host{FS: fsys}
	for _, name := range unitNames {
		if unit := host.Find(name); unit != "" {
			found = append(found, unit)
		}
	}
	return found, nil
}

// findManifests returns the manifests of kube-apiserver that kubelet runs.
func findManifests(fsys fs.FS) ([]string, error) {
	names, err := staticpod.Files(fsys)
	return slices.DeleteFunc(names, func(name string) bool {
		data, err := readFile(fsys, name)
		return err != nil || !isManifest(string(data))
	}), err
}

// isManifest reports whether data may be a manifest of kube-apiserver. [Read] checks it
// fully.
func isManifest(data string) bool {
	return mentionsFlag(data) || strings.Contains(data, "- kube-apiserver\n") || strings.Contains(data, `"kube-apiserver"`)
}
