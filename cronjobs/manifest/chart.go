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

	"github.com/etcdha/etcdha/deploy/helm"
	"github.com/etcdha/etcdha/internal/fail"
)

// chart is the Helm chart with its values.
type chart struct {
	templates *template.Template
	data      map[string]any // the root object that Helm would pass to each template
}

// newChart parses the chart's templates. Like Helm, it provides the sprig functions and a few more. The given values
// override the chart's defaults.
func newChart(o Options, values map[string]any) (*chart, error) {
	defaults, err := helm.Chart.ReadFile("etcdha/values.yaml")
	if err != nil {
		return nil, err
	}
	all := map[string]any{}
	if err := yaml.Unmarshal(defaults, &all); err != nil {
		return nil, err
	}
	maps.Copy(all, values)

	// ShowsWarnings tells the templates that the user will see their warnings. CronJobs cannot write a change log, so the
	// templates object if the "capture" setting asks for one. With ShowsWarnings, they only warn. Helm never sets this
	// key, so under Helm they fail instead.
	release := map[string]any{"Namespace": o.Namespace, "ShowsWarnings": true}
	found := make(map[string]any) // sprig's get needs this type
	for preset, files := range o.FoundFiles {
		found[preset] = files
	}
	release["FoundFiles"] = found

	var versions apiVersions
	if o.OpenShift {
		versions = apiVersions{"security.openshift.io/v1"}
	}
	c := &chart{data: map[string]any{
		"Values": all, "Release": release, "Chart": map[string]any{}, "Capabilities": map[string]any{"APIVersions": versions},
	}}

	functions := sprig.TxtFuncMap()
	maps.Copy(functions, template.FuncMap{
		"include": c.include, "toYaml": toYAML, "fromYaml": fromYAML,
		"required": func(_ string, value any) any { return value }, // Options.check has already checked the required values
		"fail":     func(message string) (string, error) { return "", refusal(message) },
	})

	c.templates, err = template.New("").Funcs(functions).ParseFS(helm.Chart, "etcdha/templates/*")
	return c, err
}

// apiVersions lists the APIs that the cluster serves. It emulates Helm's .Capabilities.APIVersions.
type apiVersions []string

// Has reports whether the cluster serves the given API version. The templates call it.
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

// fromYAML implements Helm's fromYaml function. Unlike Helm, it reads numbers and booleans as strings, as package config does.
func fromYAML(text string) (map[string]any, error) {
	var document yamlv4.Node
	if err := yamlv4.Unmarshal([]byte(text), &document); err != nil {
		return nil, err
	}

	tagAsStrings(&document)
	content := map[string]any{}
	err := document.Decode(&content)
	return content, err
}

// tagAsStrings marks every scalar in the tree as a string.
func tagAsStrings(n *yamlv4.Node) {
	if n.Kind == yamlv4.ScalarNode {
		n.Tag = "!!str"
	}
	for _, below := range n.Content {
		tagAsStrings(below)
	}
}

// manifest renders all Kubernetes objects, together with the setup commands and warnings.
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
	recovery, err := c.include("etcdha.recover", c.data)
	if err != nil {
		return nil, err
	}

	tooLarge, err := tooLargeToApply(objects[1])
	return &Manifest{
		form: form, recovery: lines(recovery), commands: lines(commands), warnings: append(lines(warnings), tooLarge...), objects: objects,
	}, err
}

func lines(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}

// objects renders one YAML document per Kubernetes object: first the ServiceAccount, then the ConfigMap, then the rest.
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

		for document := range strings.SplitSeq("\n"+strings.TrimSuffix(text, "\n"), "\n---\n") {
			if strings.TrimSpace(document) != "" {
				all = append(all, strings.TrimPrefix(document, "\n")+"\n")
			}
		}
	}
	return all, nil
}

// refusal is the error from a template that calls "fail". Its text has the form "problem; fix".
type refusal string

func (r refusal) Error() string { return string(r) }

// renderError converts a template error for the user. A message from the template's "fail" function becomes a usage
// error without the template position.
func renderError(err error) error {
	refused, ok := errors.AsType[refusal](err)
	if !ok {
		return fmt.Errorf("render objects: %w", err)
	}
	problem, fix, _ := strings.Cut(string(refused), "; ")
	return fail.WithHint(fail.Usagef("%s", problem), "%s", fix)
}
