package etcdservers

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/node/systemdunit"
)

const bom = "\ufeff"

// readYAML reads a manifest or a configuration of kubeadm.
func readYAML(_ systemdunit.Host, src *source) (*File, error) {
	docs, err := parseYAML(src.data)
	if err != nil {
		return nil, src.refuse(0, err.Error(), "repair the file first")
	}
	if slices.ContainsFunc(docs, isKubeadm) {
		return readClusterConfiguration(src, docs)
	}
	// kubelet reads the first document of a file and no other one.
	if dig(docs[0], "kind") == "Pod" {
		if strings.HasPrefix(strings.TrimSpace(src.data), "{") && !isJSON(src.data) {
			return nil, src.refuse(0, "is not valid JSON (kubelet reads it as JSON because it begins with {)", "repair the file first")
		}
		return readPod(src, docs[0])
	}
	if !mentionsFlag(src.data) {
		return nil, fmt.Errorf("%s: %w", src.path, ErrNotFound)
	}
	if slices.ContainsFunc(docs, func(doc any) bool { return dig(doc, "kind") == "Pod" }) {
		return nil, src.refuse(0, "has several documents, and kubelet reads only the first one", "put the Pod into a file of its own")
	}
	kind := "of another system"
	if name, _ := dig(docs[0], "kind").(string); name != "" {
		kind = "a " + name
	}
	return nil, src.refuse(0, "is "+kind+", which kubelet does not run as a static pod",
		"change the server list with the tool that manages this object")
}

// parseYAML parses all documents of a text with the parser of kubelet and kubeadm. JSON is YAML. Duplicate keys are an
// error.
func parseYAML(text string) ([]any, error) {
	var docs []any
	for _, doc := range splitDocuments(text) {
		var value any
		data, err := yaml.YAMLToJSONStrict([]byte(doc))
		if err == nil {
			err = json.Unmarshal(data, &value)
		}
		if err != nil && strings.Contains(text, `\/`) && isJSON(text) { // the parser does not know it
			return nil, errors.New(`has escaped slashes, which etcdha cannot parse: replace \/ with /`)
		}
		if err != nil {
			return nil, fmt.Errorf("is not valid YAML: %w", err)
		}
		docs = append(docs, value)
	}
	return docs, nil
}

func isJSON(text string) bool { return json.Unmarshal([]byte(text), new(any)) == nil }

// splitDocuments splits a text at lines that begin with three dashes, which always separate documents in YAML. Those lines
// stay, so that an error has the right line.
func splitDocuments(text string) []string {
	var docs []string
	from, at := 0, 0
	for line := range strings.Lines(text) {
		if separator.MatchString(line) && strings.TrimSpace(uncommented(text[from:at])) != "" {
			docs = append(docs, text[from:at])
			from = at
		}
		at += len(line)
	}
	return append(docs, text[from:])
}

var separator = regexp.MustCompile(`^---(\s|$)`)

// lines returns a text without its byte order mark, and with the line endings of Unix.
func lines(text string) string {
	return strings.ReplaceAll(strings.TrimPrefix(text, bom), "\r\n", "\n")
}

// dig returns the value at the keys, or nil.
func dig(value any, keys ...string) any {
	for _, key := range keys {
		m, _ := value.(map[string]any)
		value = m[key]
	}
	return value
}

// firstKey matches a line that begins with a key of YAML.
var firstKey = regexp.MustCompile(`^["']?[A-Za-z][\w.-]*["']?\s*:(\s|$)`)

func isYAMLName(name string) bool {
	ext := path.Ext(name)
	return ext == ".yaml" || ext == ".yml" || ext == ".json"
}

// looksLikeYAML reports whether the first line that is not empty or a comment looks like YAML
// or JSON.
func looksLikeYAML(data string) bool {
	for line := range strings.Lines(strings.TrimPrefix(data, bom)) {
		line = strings.TrimRight(line, " \t\r\n")
		if line == "" || strings.HasPrefix(strings.TrimLeft(line, " \t"), "#") {
			continue
		}
		return strings.HasPrefix(line, "{") || strings.HasPrefix(line, "---") || strings.HasPrefix(line, "%YAML") ||
			firstKey.MatchString(line)
	}
	return false
}

// flagMention finds the flag in any text, but no longer flag that begins with it.
var flagMention = regexp.MustCompile(`--etcd[-_]servers($|[^-_A-Za-z0-9])`)

func mentionsFlag(text string) bool { return flagMention.MatchString(text) }
