package membership

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"unicode"

	yamlnode "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
)

// Target is the desired membership of a cluster.
type Target struct {
	Members []TargetMember `json:"members"`
}

// TargetMember is a member of a [Target]. Name is the value of etcd's --name flag, which a membership change cannot alter.
type TargetMember struct {
	Name     string   `json:"name"`
	PeerURLs []string `json:"peerURLs"`
	Zone     string   `json:"zone,omitempty"`
	Learner  bool     `json:"learner,omitempty"` // the member is never promoted

	// SSH is the ssh destination of the member's host, for etcdha recover and --ssh. It defaults to the host in the peer URL.
	SSH string `json:"ssh,omitempty"`
}

// ParseTarget reads a target from YAML (or JSON):
//
//	members:
//	- name: m1
//	  peerURLs: [https://10.0.0.1:2380]
//	  zone: a          # optional: what fails together
//	  learner: false   # optional
//	  ssh: admin@m1    # optional: for etcdha recover and --ssh
//
// It returns an error for unknown fields, keys without a value, a second YAML document, duplicate names or URLs, and a target
// without a voter. It also refuses more than one learner, because etcd allows only one.
func ParseTarget(data []byte) (Target, error) {
	var t Target
	data, err := targetDocument(data)
	if err == nil {
		err = yaml.UnmarshalStrict(data, &t)
	}
	if err != nil {
		return Target{}, fail.WithHint(fail.As(fail.ErrUsage, fmt.Errorf("read target: %w", err)),
			"see docs/membership.md for an example file. Write each member's peer URLs as a list, as in [https://10.0.0.1:2380]")
	}

	// Split comma-separated URLs, which the user may have pasted from an etcd flag.
	for i := range t.Members {
		urls := &t.Members[i].PeerURLs
		*urls = strings.FieldsFunc(strings.Join(*urls, ","), func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
	}

	return t, t.check()
}

// targetDocument returns the only YAML document in data that is not empty, with its text values in quotes.
func targetDocument(data []byte) ([]byte, error) {
	if err := textfile.CheckYAML(data); err != nil {
		return nil, err
	}

	var only *yamlnode.Node
	for decoder := yamlnode.NewDecoder(bytes.NewReader(data)); ; {
		document := new(yamlnode.Node)
		err := decoder.Decode(document)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fail.WithHint(err, "%s", textfile.YAMLHint)
		}

		var content any
		err = checkKeys(document)
		if err == nil {
			err = checkValues(document)
		}
		if err == nil {
			err = document.Decode(&content)
		}
		switch {
		case err != nil:
			return nil, err
		case content == nil:
		case only != nil:
			return nil, fmt.Errorf("a second YAML document begins in line %d, but all members must be in one list", document.Line)
		default:
			only = document
		}
	}

	if only == nil {
		return nil, nil
	}
	quoteText(only)
	return yamlnode.Marshal(only)
}

// quoteText quotes the value of each field other than learner. YAML would otherwise turn the name 04 into 4, and no into false.
func quoteText(n *yamlnode.Node) {
	for i, child := range n.Content {
		isValue := n.Kind == yamlnode.MappingNode && i%2 == 1 && child.Kind == yamlnode.ScalarNode
		if isValue && !strings.EqualFold(n.Content[i-1].Value, "learner") {
			child.Tag = "!!str"
			child.Style = yamlnode.DoubleQuotedStyle
		}
		quoteText(child)
	}
}

// checkKeys refuses two keys that differ only in case. The parser would take peerUrls beside peerURLs, and drop one of them.
func checkKeys(n *yamlnode.Node) error {
	seen := make(map[string]bool)
	for i, child := range n.Content {
		if n.Kind == yamlnode.MappingNode && i%2 == 0 {
			key := strings.ToLower(child.Value)
			if seen[key] {
				return fmt.Errorf("line %d: %s is set twice", child.Line, child.Value)
			}
			seen[key] = true
		}

		if err := checkKeys(child); err != nil {
			return err
		}
	}
	return nil
}

// checkValues refuses a key or a list item without a value, which a template leaves if a variable is not set. The parser would
// ignore it, and an empty "learner:" would make a voter.
func checkValues(n *yamlnode.Node) error {
	for i, child := range n.Content {
		switch {
		case child.ShortTag() != "!!null":
		case n.Kind == yamlnode.SequenceNode:
			return fail.WithHint(fmt.Errorf("line %d: a list item has no value", child.Line), "set a value, or remove the item")
		case n.Kind == yamlnode.MappingNode && i%2 == 1:
			key := n.Content[i-1]
			return fail.WithHint(fmt.Errorf("line %d: %s has no value", key.Line, key.Value), "set a value, or remove the key")
		}

		if err := checkValues(child); err != nil {
			return err
		}
	}
	return nil
}

// Zones returns each member's zone by member name, for [ObserveOptions.Zones].
func (t Target) Zones() map[string]string {
	zones := make(map[string]string)
	for _, m := range t.Members {
		if m.Zone != "" {
			zones[m.Name] = m.Zone
		}
	}
	return zones
}

func (t Target) check() error {
	names := make(map[string]bool)
	urls := make(map[string]string)
	learners := 0

	for _, m := range t.Members {
		switch {
		case checkNew(m.Name, m.PeerURLs) != nil:
			return fmt.Errorf("target: %w", checkNew(m.Name, m.PeerURLs))
		case names[m.Name]:
			return fail.Usagef("target: two members are named %s", m.Name)
		}

		names[m.Name] = true
		if m.Learner {
			learners++
		}

		for _, u := range m.PeerURLs {
			if other, taken := urls[u]; taken {
				return fail.Usagef("target: peer URL %s of member %s is also used by %s", u, m.Name, other)
			}
			urls[u] = m.Name
		}
	}

	switch {
	case learners == len(t.Members):
		return fail.Usagef("target: no voter")
	case learners > 1:
		return fail.Usagef("target: %d learners are listed, but etcd allows only one", learners)
	}
	return nil
}

// checkNew refuses a name or peer URLs that etcd would refuse or misunderstand when it is
// started.
func checkNew(name string, peerURLs []string) error {
	if name == "" || strings.ContainsAny(name, ",=") || strings.ContainsFunc(name, unicode.IsControl) {
		return fail.Usagef("invalid member name %q: the name must be usable in --initial-cluster (name=URL,name=URL)", name)
	}
	if len(peerURLs) == 0 {
		return fail.Usagef("member %s has no peer URLs", name)
	}
	return checkPeerURLs(peerURLs)
}

func checkPeerURLs(urls []string) error {
	for _, s := range urls {
		u, err := url.Parse(s)
		switch {
		case !strings.Contains(s, "://"):
			return fail.WithHint(fail.Usagef("peer URL %q has no scheme", s), "write https://%s, or http://%[1]s if the members use no TLS", s)
		case err != nil:
			return fail.As(fail.ErrUsage, fmt.Errorf("peer URL: %w", err))
		case u.Scheme != "http" && u.Scheme != "https", u.Hostname() == "", !isPort(u.Port()),
			u.Path != "", u.User != nil, u.RawQuery != "", u.Fragment != "":
			return fail.Usagef("peer URL %q is not of the form https://host:port", s)
		}
	}
	return nil
}

func isPort(s string) bool {
	_, err := strconv.ParseUint(s, 10, 16)
	return err == nil
}
