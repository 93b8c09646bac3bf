package etcdservers

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/kubeadmversion"
	"github.com/etcdha/etcdha/internal/yamledit"
)

// configKey is the kind of kubeadm's cluster configuration, and its key in the ConfigMap
// kube-system/kubeadm-config.
const configKey = "ClusterConfiguration"

// ReadKubeadm finds the endpoints of an external etcd in kubeadm's ClusterConfiguration. data is a kubeadm
// configuration file, or the ConfigMap as kubectl prints it, in YAML or JSON. path is used only in messages.
//
// The error is a [*Refusal]. It also matches [ErrNotFound] if etcd is stacked, because there is no list to change.
func ReadKubeadm(path string, data []byte) (*File, error) {
	decode := func(src source) (*File, error) {
		docs, err := parseYAML(src.data)
		if err != nil {
			return nil, src.refuse(0, err.Error(), "repair the file first")
		}
		return readClusterConfiguration(&src, docs)
	}

	f, err := decode(source{path, string(data)})
	if err != nil {
		return nil, err
	}

	f.locate(decode)
	return f, nil
}

// isKubeadm reports whether a document is a ClusterConfiguration, alone or embedded in a ConfigMap.
func isKubeadm(doc any) bool { return versionOf(doc) != "" || innerConfig(doc) != "" }

// versionOf returns the API version of a kubeadm ClusterConfiguration, or "" for any other document.
func versionOf(doc any) string {
	api, _ := lookup(doc, "apiVersion").(string)
	group, version, _ := strings.Cut(api, "/")
	if group != "kubeadm.k8s.io" || lookup(doc, "kind") != configKey {
		return ""
	}
	return version
}

// innerConfig returns the ClusterConfiguration text embedded in a ConfigMap, or "" for any other document.
func innerConfig(doc any) string {
	text, _ := lookup(doc, "data", configKey).(string)
	if lookup(doc, "kind") != "ConfigMap" {
		return ""
	}
	return text
}

// configuration is a ClusterConfiguration in a file.
type configuration struct {
	*source
	doc   any
	inner string // the text embedded in a ConfigMap; empty for a plain kubeadm file

	servers []string
	copies  int // occurrences of the server list: 2 with httpEndpoints, otherwise 1
}

// readClusterConfiguration reads the ClusterConfiguration in docs. There must be exactly one.
func readClusterConfiguration(src *source, docs []any) (*File, error) {
	docs = slices.DeleteFunc(slices.Clone(docs), func(doc any) bool { return !isKubeadm(doc) })
	switch {
	case len(docs) == 0:
		return nil, fmt.Errorf("%s has no kubeadm %s: %w", src.path, configKey, ErrNotFound)
	case len(docs) > 1:
		return nil, src.refuse(0, "has several "+configKey+"s", "remove all but one")
	}

	c := configuration{source: src, doc: docs[0], inner: innerConfig(docs[0])}
	if c.inner != "" {
		inside, err := parseYAML(c.inner)
		if err != nil {
			return nil, c.refuse(configKey, "its "+configKey+" "+err.Error(), "repair it first")
		}

		i := slices.IndexFunc(inside, func(doc any) bool { return versionOf(doc) != "" })
		if i < 0 {
			return nil, c.refuse(configKey, "its "+configKey+" is not in the API group kubeadm.k8s.io", "edit it by hand")
		}
		c.doc = inside[i]
	}

	return c.read()
}

// refuse returns a refusal that points to the first line containing text.
func (c *configuration) refuse(text, reason, instead string) *Refusal {
	return c.source.refuse(c.lineOf(text), reason, instead)
}

func (c *configuration) read() (*File, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	if err := c.readEndpoints(); err != nil {
		return nil, err
	}

	f := &File{
		Flag: ExternalEndpoints, Servers: c.servers,
		replacements: c.replacements, candidates: []candidate{{*c.source, KubeadmConfig, canonicalKubeadm}},
	}
	if c.inner != "" {
		f.Where = "in data." + configKey
	}
	return f, nil
}

// check refuses a configuration that has an unknown version, overrides the server list in extraArgs, or uses a stacked etcd.
func (c *configuration) check() error {
	if version := versionOf(c.doc); !kubeadmversion.IsKnownAPI(version) {
		return c.refuse(version, "has version "+version+", which is not supported", "update the file with `kubeadm config migrate`")
	}

	flag := strings.TrimPrefix(FlagName, "--")
	extra := lookup(c.doc, "apiServer", "extraArgs")
	byName, _ := extra.(map[string]any)
	listed, _ := extra.([]any)
	_, overrides := byName[flag]
	if overrides || slices.ContainsFunc(listed, func(arg any) bool { return lookup(arg, "name") == flag }) {
		return c.refuse(flag, "apiServer.extraArgs sets etcd-servers, which overrides "+ExternalEndpoints,
			"remove etcd-servers from extraArgs, or change it by hand")
	}

	if lookup(c.doc, "etcd", "external") == nil {
		refusal := c.refuse(configKey,
			"etcd is stacked: kubeadm connects each apiserver to the member on its own host, so there is no server list to edit",
			"no change is needed; to use an external etcd, set etcd.external")
		refusal.stacked = true
		return refusal
	}
	return nil
}

// readEndpoints reads the endpoints and httpEndpoints fields, which are edited together. Since v1.36, kubeadm copies
// endpoints to httpEndpoints, which `kubeadm upgrade` uses to query etcd's version.
func (c *configuration) readEndpoints() error {
	const instead = "write the endpoints as a list of URLs, each on its own line"
	external := lookup(c.doc, "etcd", "external")

	var err error
	c.servers, err = urls(lookup(external, "endpoints"))
	if err != nil {
		return c.refuse("endpoints", ExternalEndpoints+" "+err.Error(), instead)
	}
	if err := c.checkServers(c.lineOf(c.servers[0]), c.servers); err != nil {
		return err
	}

	c.copies = 1
	if list, _ := lookup(external, "httpEndpoints").([]any); len(list) > 0 {
		http, err := urls(list)
		if err != nil {
			return c.refuse("httpEndpoints", "etcd.external.httpEndpoints "+err.Error(), instead)
		}
		if !slices.Equal(http, c.servers) {
			return c.refuse("httpEndpoints", "etcd.external.httpEndpoints has different URLs from "+ExternalEndpoints,
				"change both lists by hand")
		}
		c.copies = 2
	}

	if len(c.replacements(probeServers)) == 0 {
		return c.refuse("endpoints",
			ExternalEndpoints+" cannot be edited: it has an alias, a comment inside [...], or an item that is not on its own line", instead)
	}
	return nil
}

// urls converts a decoded YAML list to strings. It rejects an empty list and empty items.
func urls(value any) ([]string, error) {
	list, _ := value.([]any)
	if len(list) == 0 {
		return nil, errors.New("is not a list, or is empty")
	}

	var all []string
	for _, item := range list {
		url, ok := item.(string)
		switch {
		case !ok && item != nil:
			return nil, errors.New("has an item that is not a string")
		case url == "":
			return nil, errors.New("has an empty item")
		}
		all = append(all, url)
	}

	return all, nil
}

// replacements returns the possible text edits that set the endpoints to the given servers. It covers both plain YAML
// and YAML that is embedded in a quoted string.
func (c *configuration) replacements(servers []string) []replacement {
	all := c.replacementsIn(normalizeText(c.data), servers)
	for _, p := range c.replacementsIn(c.inner, servers) {
		all = append(all, replacement{quoteEscaper.Replace(p.old), quoteEscaper.Replace(p.new)})
	}
	return all
}

// quoteEscaper escapes text for use in a double-quoted YAML or JSON string.
var quoteEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\t", `\t`)

// replacementsIn returns the possible edits that change the server list in text. The list occurs c.copies times in the
// configuration, so each edit changes that many consecutive occurrences together.
func (c *configuration) replacementsIn(text string, servers []string) []replacement {
	var all []replacement
	edits := yamledit.ReplaceLists(text, c.servers, servers, yamledit.InheritComments)

	for i := range len(edits) - c.copies + 1 {
		together := edits[i : i+c.copies]
		start, end := together[0].Start, together[c.copies-1].End
		changed := yamledit.Apply(text[:end], together...)

		// Leave out the end of the previous line, which may differ from the line ends in the list.
		all = append(all, replacement{strings.TrimPrefix(text[start:end], "\n"), strings.TrimPrefix(changed[start:], "\n")})
	}
	return all
}
