package manifest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"sigs.k8s.io/yaml"
)

// Manifest holds the rendered Kubernetes objects.
type Manifest struct {
	form     string // the workload in words, such as "a DaemonSet" or "CronJobs"
	recovery []string
	commands []string
	warnings []string
	objects  []string // YAML documents
}

// Prepare returns the shell commands that create the required Secrets from files next to the configuration. The
// commands are followed by warnings, which begin with #.
func (m *Manifest) Prepare() []string { return slices.Concat(m.commands, m.warnings) }

// Recovery returns comment lines that show how to restore each cluster after its etcd is lost.
func (m *Manifest) Recovery() []string { return m.recovery }

// maxAnnotations is the Kubernetes limit on the total size of an object's annotations, in bytes.
const maxAnnotations = 256 << 10

// tooLargeToApply returns a warning if the ConfigMap is too large for "kubectl apply", which copies the whole object
// into an annotation as JSON.
func tooLargeToApply(configMap string) ([]string, error) {
	item, err := yaml.YAMLToJSON([]byte(configMap))
	added := len("kubectl.kubernetes.io/last-applied-configuration" + `"annotations":{},` + "\n")
	if err != nil || len(item)+added <= maxAnnotations {
		return nil, err
	}

	return []string{"# the ConfigMap is too large for kubectl apply, which copies it into an annotation (limit: 256 KiB); " +
		"use kubectl apply --server-side"}, nil
}

// YAML returns one YAML document per object. A comment at the top contains the lines of [Manifest.Recovery] and [Manifest.Prepare].
func (m *Manifest) YAML() ([]byte, error) {
	var out bytes.Buffer
	for _, line := range m.recovery {
		fmt.Fprintln(&out, line)
	}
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

// JSON returns the objects as a Kubernetes List in JSON, without comments.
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
