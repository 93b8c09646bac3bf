package config

import (
	"fmt"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
)

// withFiles returns the key for the files of the host that backups keep: a list, or one word for several of them.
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

// isWord reports whether a text stands for the files of an installer.
func isWord(text string) bool { return text == kubeadm.Word || installer.IsWord(text) }

// checkFiles refuses to keep the keys of one Kubernetes in the backups of several clusters.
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

// hostCluster returns [File.HostCluster].
func hostCluster(all []Cluster) string {
	for _, c := range all {
		if slices.ContainsFunc(c.WithFiles, isWord) {
			return c.Name
		}
	}
	return ""
}
