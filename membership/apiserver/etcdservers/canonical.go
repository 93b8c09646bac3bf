package etcdservers

import (
	"errors"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/json"
)

// To verify an edit, the old and the new content are converted to a canonical form and compared. Only the server list
// may differ. Units and environment files are compared byte for byte, because no character of a server list is special
// in them. YAML is converted to JSON first, because text in one place may define values in other places.

// canonicalText returns the canonical form of a unit or environment file, which is the unchanged content.
func canonicalText(content string) (string, error) { return content, nil }

// canonicalYAML returns the canonical form of a Pod manifest, which is its JSON encoding.
func canonicalYAML(content string) (string, error) {
	docs, err := parseYAML(content)
	if err != nil {
		return "", err
	}

	data, err := json.Marshal(docs)
	return string(data), err
}

// canonicalKubeadm returns the canonical form of a ClusterConfiguration, which may be embedded in a ConfigMap. The form
// is the JSON encoding, followed by the etcd endpoints. The URLs in httpEndpoints are omitted, because the reader has
// already checked that they equal the endpoints.
func canonicalKubeadm(content string) (string, error) {
	docs, err := parseYAML(content)
	if err != nil {
		return "", err
	}

	suffix := ""
	for _, doc := range docs {
		if inner := innerConfig(doc); inner != "" {
			config, err := canonicalKubeadm(inner)
			if err != nil {
				return "", err
			}
			suffix += "\n" + config
			delete(lookup(doc, "data").(map[string]any), configKey)
		}

		if external, ok := lookup(doc, "etcd", "external").(map[string]any); ok && versionOf(doc) != "" {
			endpoints, _ := urls(external["endpoints"])
			suffix += "\n" + strings.Join(endpoints, ",")
			external["endpoints"] = nil
			external["httpEndpoints"] = external["httpEndpoints"] != nil
		}
	}

	rest, err := json.Marshal(docs)
	return string(rest) + suffix, err
}

// listUnescaper removes line continuations from a server list and decodes JSON's escapes for white space.
var listUnescaper = strings.NewReplacer("\\\r\n", "", "\\\n", "", `\\\r\n`, "", `\\\n`, "", `\n`, "\n", `\r`, "\r", `\t`, "\t")

// checkOnlyListDiffers returns an error if before and after differ in anything but the server list. Both must be in
// canonical form.
func checkOnlyListDiffers(before, after string, from, to []string) error {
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

		if old := before[len(head) : len(before)-len(tail)]; slices.Equal(Split(listUnescaper.Replace(old)), from) {
			return nil
		}
	}
}
