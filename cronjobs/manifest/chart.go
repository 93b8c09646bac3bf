package manifest

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"text/template"

	"github.com/Masterminds/sprig/v3"
	yamlv4 "go.yaml.in/yaml/v4"
	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/cronjobs/internal/yaml3"
	"github.com/etcdha/etcdha/deploy/helm"
	"github.com/etcdha/etcdha/internal/fail"
)

// chart is the Helm chart with its values.
type chart struct {
	templates *template.Template
	data      map[string]any // what Helm passes to each template
}

// newChart parses the templates. They have the functions of Helm: those of sprig, and a few more. The values override
// the defaults of the chart.
func newChart(namespace string, isOpenShift bool, values map[string]any) (*chart, error) {
	defaults, err := helm.Chart.ReadFile("etcdha/values.yaml")
	if err != nil {
		return nil, err
	}
	all := map[string]any{}
	if err := yaml.Unmarshal(defaults, &all); err != nil {
		return nil, err
	}
	maps.Copy(all, values)
	// Helm has no ShowsWarnings. Without that key, the chart refuses capture in CronJobs.
	release := map[string]any{"Namespace": namespace, "ShowsWarnings": true}
	var versions apiVersions
	if isOpenShift {
		versions = apiVersions{"security.openshift.io/v1"}
	}
	c := &chart{data: map[string]any{
		"Values": all, "Release": release, "Chart": map[string]any{}, "Capabilities": map[string]any{"APIVersions": versions},
	}}
	functions := sprig.TxtFuncMap()
	maps.Copy(functions, template.FuncMap{
		"include": c.include, "toYaml": toYAML, "fromYaml": fromYAML,
		"required": func(_ string, value any) any { return value }, // Options.check requires them
		"fail":     func(message string) (string, error) { return "", refusal(message) },
	})
	c.templates, err = template.New("").Funcs(functions).ParseFS(helm.Chart, "etcdha/templates/*")
	return c, err
}

// apiVersions stands for Helm's .Capabilities.APIVersions: the APIs that the cluster serves.
type apiVersions []string

// Has is called by the templates.
func (v apiVersions) Has(version string) bool { return slices.Contains(v, version) }

func (c *chart) include(name string, data any) (string, error) {
	var text strings.Builder
	err := c.templates.ExecuteTemplate(&text, name, data)
	return text.String(), err
}

func toYAML(value any) (string, error) {
	var text strings.Builder
	encoder := yamlv4.NewEncoder(&text)
	encoder.SetIndent(2)
	err := encoder.Encode(value)
	return strings.TrimSuffix(text.String(), "\n"), err
}

// fromYAML reads every scalar as text, like package config. Helm reads some as numbers and booleans.
func fromYAML(text string) (map[string]any, error) {
	var document yamlv4.Node
	if err := yamlv4.Unmarshal([]byte(text), &document); err != nil {
		valid, ok := yaml3.Valid([]byte(text))
		if !ok || yamlv4.Unmarshal(valid, &document) != nil {
			return nil, err
		}
	}
	asText(&document)
	content := map[string]any{}
	err := document.Decode(&content)
	return content, err
}

func asText(n *yamlv4.Node) {
	if n.Kind == yamlv4.ScalarNode {
		n.Tag = "!!str"
	}
	for _, below := range n.Content {
		asText(below)
	}
}

// manifest renders all objects.
func (c *chart) manifest() (*Manifest, error) {
	objects, err := c.objects()
	if err != nil {
		return nil, err
	}
	form, err := c.include("etcdha.form", c.data)
	if err != nil {
		return nil, err
	}
	commands, err := c.include("etcdha.prepare", c.data)
	if err != nil {
		return nil, err
	}
	warnings, err := c.include("etcdha.warnings", c.data)
	if err != nil {
		return nil, err
	}
	tooLarge, err := tooLargeToApply(objects[1])
	return &Manifest{form: form, commands: lines(commands), warnings: append(lines(warnings), tooLarge...), objects: objects}, err
}

func lines(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}

// objects returns a YAML document for each object: the ServiceAccount, the ConfigMap, and what runs etcdha.
func (c *chart) objects() ([]string, error) {
	files, err := fs.Glob(helm.Chart, "etcdha/templates/*.yaml")
	if err != nil {
		return nil, err
	}
	var all []string
	for _, file := range files {
		text, err := c.include(path.Base(file), c.data)
		if err != nil {
			return nil, err
		}
		for _, document := range strings.Split("\n"+strings.TrimSuffix(text, "\n"), "\n---\n") {
			if strings.TrimSpace(document) != "" {
				all = append(all, strings.TrimPrefix(document, "\n")+"\n")
			}
		}
	}
	return all, nil
}

// refusal is the message of a template that refuses its input. The fix follows the first semicolon.
type refusal string

func (r refusal) Error() string { return string(r) }

// usage removes the positions in templates from a refusal, and makes it a usage error.
func usage(err error) error {
	refused, ok := errors.AsType[refusal](err)
	if !ok {
		return fmt.Errorf("render objects: %w", err)
	}
	problem, fix, _ := strings.Cut(string(refused), "; ")
	return fail.WithHint(fail.Usagef("%s", problem), "%s", fix)
}
