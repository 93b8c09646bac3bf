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
	"github.com/etcdha/etcdha/internal/textfile"
)

const bom = "\ufeff"

// readYAML reads a static pod manifest or a kubeadm configuration.
func readYAML(_ systemdunit.Host, src *source) (*File, error) {
	err := textfile.CheckYAML([]byte(src.data))
	if _, isInvalid := errors.AsType[*textfile.YAMLSyntaxError](err); isInvalid {
		return nil, src.refuse(0, err.Error(), "repair the file first")
	}
	if err != nil {
		return nil, src.refuse(0, "cannot be read: "+err.Error(), "check the name of the file")
	}

	docs, err := parseYAML(src.data)
	if err != nil {
		return nil, src.refuse(0, err.Error(), "repair the file first")
	}

	if slices.ContainsFunc(docs, isKubeadm) {
		return readClusterConfiguration(src, docs)
	}

	// kubelet reads only the first document of a file.
	if lookup(docs[0], "kind") == "Pod" {
		if strings.HasPrefix(strings.TrimSpace(src.data), "{") && !isJSON(src.data) {
			return nil, src.refuse(0, "is not valid JSON (kubelet reads it as JSON because it begins with {)", "repair the file first")
		}
		return readPod(src, docs[0])
	}

	if !mentionsFlag(src.data) {
		return nil, fmt.Errorf("%s: %w", src.path, ErrNotFound)
	}
	if slices.ContainsFunc(docs, func(doc any) bool { return lookup(doc, "kind") == "Pod" }) {
		return nil, src.refuse(0, "has several documents, and kubelet reads only the first one", "put the Pod into a file of its own")
	}

	kind := "of another system"
	if name, _ := lookup(docs[0], "kind").(string); name != "" {
		kind = "a " + name
	}
	return nil, src.refuse(0, "is "+kind+", which kubelet does not run as a static pod",
		"change the server list with the tool that manages this object")
}

// parseYAML parses all documents in a YAML or JSON text, with the same parser as kubelet and kubeadm. Duplicate keys
// are an error.
func parseYAML(text string) ([]any, error) {
	var docs []any
	for _, doc := range splitDocuments(text) {
		var value any
		data, err := yaml.YAMLToJSONStrict([]byte(doc))
		if err == nil {
			err = json.Unmarshal(data, &value)
		}

		if err != nil && strings.Contains(text, `\/`) && isJSON(text) { // the YAML parser does not support JSON's \/ escape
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

// splitDocuments splits a YAML text into documents at the "---" lines. The separator lines are kept, so that parse
// errors have the right line numbers.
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

// normalizeText removes the byte order mark from text and converts its line endings to LF.
func normalizeText(text string) string {
	return strings.ReplaceAll(strings.TrimPrefix(text, bom), "\r\n", "\n")
}

// lookup follows a path of keys through nested maps and returns the value, or nil if a key is missing.
func lookup(value any, keys ...string) any {
	for _, key := range keys {
		m, _ := value.(map[string]any)
		value = m[key]
	}
	return value
}

// firstKey matches a line that begins with a YAML key.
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
		startsDocument := strings.HasPrefix(line, "---") || strings.HasPrefix(line, "%YAML")
		return startsDocument || strings.HasPrefix(line, "{") || firstKey.MatchString(line)
	}
	return false
}

// flagMention matches --etcd-servers in any text. It does not match longer flags such as --etcd-servers-overrides.
var flagMention = regexp.MustCompile(`--etcd[-_]servers($|[^-_A-Za-z0-9])`)

func mentionsFlag(text string) bool { return flagMention.MatchString(text) }
