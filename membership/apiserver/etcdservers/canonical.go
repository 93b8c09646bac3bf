package etcdservers

import (
	"errors"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/json"
)

// A changed file is compared with the old one in a canonical form, in which nothing but the list may differ. The form of
// units and environment files is their bytes: no character of a list is special in them. Text in YAML may stand for
// values elsewhere, so the form of YAML is JSON.

// bytesOf is the canonical form of units and environment files.
func bytesOf(content string) (string, error) { return content, nil }

// canonicalYAML is the canonical form of a Pod.
func canonicalYAML(content string) (string, error) {
	docs, err := parseYAML(content)
	if err != nil {
		return "", err
	}
	data, err := json.Marshal(docs)
	return string(data), err
}

// canonicalKubeadm is the canonical form of a ClusterConfiguration, which may be in a ConfigMap: its JSON, with the
// endpoints behind it. The reader has compared them with their copy, httpEndpoints.
func canonicalKubeadm(content string) (string, error) {
	docs, err := parseYAML(content)
	if err != nil {
		return "", err
	}
	behind := ""
	for _, doc := range docs {
		if inner := innerConfig(doc); inner != "" {
			config, err := canonicalKubeadm(inner)
			if err != nil {
				return "", err
			}
			behind += "\n" + config
			delete(dig(doc, "data").(map[string]any), configKey)
		}
		if external, ok := dig(doc, "etcd", "external").(map[string]any); ok && versionOf(doc) != "" {
			endpoints, _ := urls(external["endpoints"])
			behind += "\n" + strings.Join(endpoints, ",")
			external["endpoints"], external["httpEndpoints"] = nil, external["httpEndpoints"] != nil
		}
	}
	rest, err := json.Marshal(docs)
	return string(rest) + behind, err
}

// unescapedList removes the escaped ends of lines from a list, and the escapes of JSON for white space.
var unescapedList = strings.NewReplacer("\\\r\n", "", "\\\n", "", `\\\r\n`, "", `\\\n`, "", `\n`, "\n", `\r`, "\r", `\t`, "\t")

// onlyList returns an error if anything but the list differs between two contents in canonical form.
func onlyList(before, after string, from, to []string) error {
	list := strings.Join(to, ",")
	for at := 0; ; at++ {
		i := strings.Index(after[at:], list)
		if i < 0 {
			return errors.New("the edit would also change other parts of the file")
		}
		at += i
		head, tail := after[:at], after[at+len(list):]
		if len(head)+len(tail) > len(before) || !strings.HasPrefix(before, head) || !strings.HasSuffix(before, tail) {
			continue
		}
		if old := before[len(head) : len(before)-len(tail)]; slices.Equal(Split(unescapedList.Replace(old)), from) {
			return nil
		}
	}
}
