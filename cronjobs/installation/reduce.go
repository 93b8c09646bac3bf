package installation

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/storage/kinds"
)

// hostKeys lists the cluster settings that are specific to the cluster's current hosts.
var hostKeys = []string{"endpoints", "local", "dataDir", "tls"}

// reduce strips the configuration down to the named cluster and its stores. It merges the defaults into the cluster and
// removes host-specific settings.
func (in *Installation) reduce(name string) error {
	root := in.root()
	all := items(get(root, "clusters"))
	i := slices.IndexFunc(all, func(c *yaml.Node) bool { return textOf(get(c, "name")) == name })
	if i < 0 {
		return fmt.Errorf("the configuration has no cluster %s", name)
	}

	cluster := all[i]
	set(root, "clusters", list(cluster))
	inherit(cluster, get(root, "defaults"))
	remove(root, "defaults")
	remove(cluster, hostKeys...)

	used := append(texts(get(cluster, "stores")), textOf(get(cluster, "foreign", "store")))
	stores := get(root, "stores")
	unused := slices.DeleteFunc(keys(stores), func(name string) bool { return slices.Contains(used, name) })
	remove(stores, unused...)

	// Do not leak anything about other clusters. The server's status page shows them, and YAML comments may mention them.
	if len(all) > 1 {
		remove(root, "server")
		walk(in.document, func(n *yaml.Node) {
			n.HeadComment = ""
			n.LineComment = ""
			n.FootComment = ""
		})
	}

	return nil
}

// inherit recursively fills in a section's missing keys from defaults. The two forms of a secret, such as "password" and
// "passwordFile", are treated as one key.
func inherit(own, defaults *yaml.Node) {
	for _, key := range keys(defaults) {
		plain := strings.TrimSuffix(key, "File")
		switch {
		case get(own, plain) == nil && get(own, plain+"File") == nil:
			set(own, key, get(defaults, key))
		case key != "zones" && key != "skip": // these two maps are replaced, not merged
			inherit(get(own, key), get(defaults, key))
		}
	}
}

// renameFiles calls rename for the path of each secret, key or certificate file in the configuration, and stores the new path.
func (in *Installation) renameFiles(rename func(name string) (string, error)) (failed error) {
	renamed := func(name string) string {
		name, err := rename(name)
		failed = errors.Join(failed, err)
		return name
	}

	for _, section := range in.sectionsWithFiles() {
		for _, key := range keys(section) {
			for _, n := range items(get(section, key)) {
				if isFileKey(key) && n.Value != "" {
					setText(n, renamed(textOf(n)))
				}
			}
		}
	}

	for _, store := range values(get(in.root(), "stores")) {
		url := get(store, "url")
		if _, u, ok := kinds.Find(textOf(url)); ok && u.Query().Get(caFile) != "" {
			query := u.Query()
			query.Set(caFile, renamed(query.Get(caFile)))
			u.RawQuery = query.Encode()
			setText(url, u.String())
		}
	}

	return failed
}

// caFile is the store URL parameter that names a file of CA certificates.
const caFile = "ca-file"

// sectionsWithFiles returns the sections that can refer to secret files. The "audit" section is excluded, because its
// kubeconfig is not saved in backups.
func (in *Installation) sectionsWithFiles() []*yaml.Node {
	root := in.root()
	cluster := in.cluster()
	single := []*yaml.Node{get(root, "server"), get(cluster, "auth"), get(cluster, "encryption")}
	return slices.Concat(single, items(get(root, "webhooks")), values(get(root, "stores")), values(get(cluster, "jobs")))
}

func values(mapping *yaml.Node) (all []*yaml.Node) {
	for _, key := range keys(mapping) {
		all = append(all, get(mapping, key))
	}
	return all
}

// isFileKey reports whether the value of a configuration key is a file path or a list of file paths.
func isFileKey(key string) bool {
	for _, kind := range kinds.All {
		for _, secret := range kind.Credentials.Secrets {
			if secret.Name == key {
				return secret.File
			}
		}
	}
	return strings.HasSuffix(key, "File") || strings.HasSuffix(key, "Files")
}
