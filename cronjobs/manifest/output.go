package manifest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"sigs.k8s.io/yaml"
)

// Manifest has the rendered objects.
type Manifest struct {
	form     string // what runs etcdha
	commands []string
	warnings []string
	objects  []string // YAML documents
}

// Prepare returns the commands that create the Secrets from files beside the configuration. Lines that begin
// with # are warnings.
func (m *Manifest) Prepare() []string { return slices.Concat(m.commands, m.warnings) }

// maxAnnotations is the limit of Kubernetes for all annotations of an object. kubectl apply adds one with the object as JSON.
const maxAnnotations = 256 << 10

// tooLargeToApply returns a warning if the configuration fits into a ConfigMap, but not into that annotation.
func tooLargeToApply(configMap string) ([]string, error) {
	item, err := yaml.YAMLToJSON([]byte(configMap))
	added := len("kubectl.kubernetes.io/last-applied-configuration" + `"annotations":{},` + "\n")
	if err != nil || len(item)+added <= maxAnnotations {
		return nil, err
	}
	return []string{"# the ConfigMap is too large for kubectl apply, which copies it into an annotation (limit: 256 KiB); use kubectl " +
		"apply --server-side"}, nil
}

// YAML renders one document for each object. A comment at the top has the lines of [Manifest.Prepare].
func (m *Manifest) YAML() ([]byte, error) {
	var out bytes.Buffer
	fmt.Fprintf(&out, "# This manifest runs etcdha as %s. It contains no secret values, only references to them.\n", m.form)
	for i, command := range m.commands {
		if i == 0 {
			fmt.Fprint(&out, "# Create the Secrets first, from files beside the configuration:\n")
		}
		fmt.Fprintf(&out, "#   %s\n", command)
	}
	for _, warning := range m.warnings {
		fmt.Fprintln(&out, warning)
	}
	for _, object := range m.objects {
		fmt.Fprintf(&out, "---\n%s", object)
	}
	return out.Bytes(), nil
}

// JSON renders a List of the objects, without comments.
func (m *Manifest) JSON() ([]byte, error) {
	list := struct {
		APIVersion string            `json:"apiVersion"`
		Kind       string            `json:"kind"`
		Items      []json.RawMessage `json:"items"`
	}{"v1", "List", nil}
	for _, object := range m.objects {
		item, err := yaml.YAMLToJSON([]byte(object))
		if err != nil {
			return nil, fmt.Errorf("render objects: %w", err)
		}
		list.Items = append(list.Items, item)
	}
	data, err := json.MarshalIndent(list, "", "  ")
	return append(data, '\n'), err
}
