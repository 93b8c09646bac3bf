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

// foreignFiles are the files in which k3s, RKE2, MicroK8s and k0s keep the apiserver's flags.
var foreignFiles = []string{
	"/etc/rancher/k3s/config.yaml",
	"/etc/rancher/rke2/config.yaml",
	"/var/lib/rancher/rke2/agent/pod-manifests/kube-apiserver.yaml",
	"/var/snap/microk8s/current/args/kube-apiserver",
	"/etc/k0s/k0s.yaml",
}

// Find returns the sorted absolute paths of the files that may configure a host's apiserver. fsys is the host's root
// file system. If there are several files, the caller has to choose.
//
// The result includes static pod manifests, systemd units, and the files of distributions such as k3s. [Read] refuses a
// distribution's files and explains how to change the list there.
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

// isManifest reports whether data looks like a kube-apiserver manifest. [Read] does the full check.
func isManifest(data string) bool {
	return mentionsFlag(data) || strings.Contains(data, "- kube-apiserver\n") || strings.Contains(data, `"kube-apiserver"`)
}
