package config

import (
	"fmt"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
)

// withFiles defines the "files" key, which selects the host files to include in backups. The value is a list, or a
// single word such as "kubeadm" or "none".
func withFiles(field *[]string) key {
	const name = "files"
	fileList := list(name, field, func(r *reader, v value) string {
		if IsFilesWord(v.text) {
			return v.text
		}
		return r.plainFile(v)
	})

	preset := single(name, aText, field, func(r *reader, v value) {
		if !v.unknown() && !IsFilesWord(v.text) {
			r.reject(v, "must be the name of a Kubernetes installer, such as "+kubeadm.Word+" or k3s, a list of files, or none",
				"write the files as [/srv/pki/ca.key, /srv/pki/sa.key]")
		}
		*field = []string{v.text}
	})

	return key{name: name, kind: aTextOrList, read: func(r *reader, from section) bool {
		if e, ok := from.entry(name); ok && resolved(e.node).Kind == yaml.ScalarNode {
			return preset.read(r, from)
		}
		return fileList.read(r, from)
	}}
}

// isPreset reports whether text is an installer name, such as "kubeadm", that stands for that installer's files.
func isPreset(text string) bool { return text == kubeadm.Word || installer.IsWord(text) }

// IsFilesWord reports whether an entry in a list of files to back up is a preset or "none", and not a path.
func IsFilesWord(entry string) bool { return isPreset(entry) || entry == installer.NoPreset }

// namesFiles reports whether the "files" key asks for any file.
func (c *Cluster) namesFiles() bool {
	return slices.ContainsFunc(c.WithFiles, func(entry string) bool { return entry != installer.NoPreset })
}

// checkFiles reports an error if more than one cluster uses a files preset such as "kubeadm". The private keys of this
// host's Kubernetes cluster must not end up in the backups of other clusters.
func (r *reader) checkFiles(all []Cluster) {
	var first string
	for _, c := range all {
		switch preset := slices.IndexFunc(c.WithFiles, isPreset); {
		case preset < 0:
		case first != "":
			r.fail(c.Line, fmt.Sprintf("backups of clusters %s and %s would both include the %s files from the daemon's host",
				first, c.Name, c.WithFiles[preset]),
				`set "files" only for the cluster that runs on the daemon's host`)
		default:
			first = c.Name
		}
	}
}

// hostCluster returns the name of the cluster that uses a files preset such as "kubeadm", or "" if there is none.
func hostCluster(all []Cluster) string {
	for _, c := range all {
		if slices.ContainsFunc(c.WithFiles, isPreset) {
			return c.Name
		}
	}
	return ""
}
