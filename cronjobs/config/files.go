package config

import (
	"fmt"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
)

// withFiles defines the "files" key, which selects the host files to include in backups. The value is a list, or a
// single preset such as "kubeadm".
func withFiles(field *[]string) key {
	const name = "files"
	several := list(name, field, func(r *reader, v value) string {
		if isWord(v.text) {
			return v.text
		}
		return r.plainFile(v)
	})

	word := single(name, aText, field, func(r *reader, v value) {
		if !v.unknown() && !isWord(v.text) {
			r.wrong(v, "must be the name of a Kubernetes installer, such as "+kubeadm.Word+" or k3s, or a list of files",
				"write the files as [/srv/pki/ca.key, /srv/pki/sa.key]")
		}
		*field = []string{v.text}
	})

	return key{name: name, kind: aTextOrList, read: func(r *reader, from section) bool {
		if e, ok := from.entry(name); ok && resolved(e.node).Kind == yaml.ScalarNode {
			return word.read(r, from)
		}
		return several.read(r, from)
	}}
}

// isPreset reports whether text is an installer name, such as "kubeadm", that stands for that installer's files.
func isWord(text string) bool { return text == kubeadm.Word || installer.IsWord(text) }

// checkFiles reports an error if more than one cluster uses a files preset such as "kubeadm". The private keys of this
// host's Kubernetes cluster must not end up in the backups of other clusters.
func (r *reader) checkFiles(all []Cluster) {
	var first string
	for _, c := range all {
		switch word := slices.IndexFunc(c.WithFiles, isWord); {
		case word < 0:
		case first != "":
			r.fail(c.Line, fmt.Sprintf("backups of clusters %s and %s would both include the %s files from the daemon's host",
				first, c.Name, c.WithFiles[word]),
				`set "files" only for the cluster that runs on the daemon's host`)
		default:
			first = c.Name
		}
	}
}

// hostCluster returns the name of the cluster that uses a files preset such as "kubeadm", or "" if there is none.
func hostCluster(all []Cluster) string {
	for _, c := range all {
		if slices.ContainsFunc(c.WithFiles, isWord) {
			return c.Name
		}
	}
	return ""
}
