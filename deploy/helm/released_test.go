package helm

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/testing/golden"
)

// Installations rely on the values of the chart and their defaults. A value is listed only if a template reads it.
func TestReleasedChartValues(t *testing.T) {
	data, err := os.ReadFile("etcdha/values.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var values map[string]any
	if err := yaml.Unmarshal(data, &values); err != nil {
		t.Fatal(err)
	}

	files, err := filepath.Glob("etcdha/templates/*")
	if err != nil {
		t.Fatal(err)
	}
	var templates strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		templates.Write(text)
	}

	var lines []string
	var list func(path string, values map[string]any)
	list = func(path string, values map[string]any) {
		for key, value := range values {
			use := `\.` + key + `\b` // below a section that "with" has entered
			if path == "" {
				use = `\.Values` + use
			}
			if !regexp.MustCompile(use).MatchString(templates.String()) {
				continue
			}
			if section, ok := value.(map[string]any); ok && len(section) > 0 {
				list(path+key+".", section)
			} else {
				lines = append(lines, fmt.Sprintf("%s%s: %#v", path, key, value))
			}
		}
	}
	list("", values)

	golden.Check(t, "testdata/released-values.txt", lines)
}
