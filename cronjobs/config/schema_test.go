package config_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/golden"
)

const schemaFile = "../../deploy/helm/etcdha/files/config.schema.json"

// The JSON schema has the keys of the reader, and describes them as the documentation does.
func TestSchema(t *testing.T) {
	_, descriptions := documentation(t)
	var want bytes.Buffer
	encoder := json.NewEncoder(&want)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(config.Schema(descriptions)); err != nil {
		t.Fatal(err)
	}
	if *golden.Update {
		if err := os.WriteFile(schemaFile, want.Bytes(), 0o644); err != nil { //nolint:gosec // it is a source file
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(schemaFile); err != nil || !bytes.Equal(got, want.Bytes()) {
		t.Errorf("%s is not up to date (%v); make it anew: go test ./cronjobs/config -args -update", schemaFile, err)
	}
}

// An editor with the schema accepts every valid file, and marks wrong keys and types.
func TestSchemaInAnEditor(t *testing.T) {
	schema, err := jsonschema.NewCompiler().Compile(schemaFile)
	if err != nil {
		t.Fatal(err)
	}
	validate := func(text []byte) error {
		var file any
		if err := yaml.Unmarshal(text, &file); err != nil {
			t.Fatal(err)
		}
		return schema.Validate(file)
	}

	valid, err := filepath.Glob("testdata/right/*.yaml")
	if err != nil || len(valid) == 0 {
		t.Fatal(valid, err)
	}
	for _, path := range append(valid, "testdata/released.yaml", "testdata/released-smallest.yaml",
		"../../deploy/config.example.yaml", "../../deploy/systemd/config.yaml") {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := validate(text); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}

	for wrong, where := range map[string]string{
		"clusters: [{name: a, endpoint: [x]}]":                                  "'endpoint'",
		"clusters: [{endpoints: [a]}]":                                          "'name'",
		"concurrency: many\nclusters: []":                                       "/concurrency",
		"clusters: []\ndefaults: {rehearsal: {kubernetes: perhaps}}":            "/defaults/rehearsal/kubernetes",
		"clusters: []\ndefaults: {jobs: {snapshot: \"0 * * * *\"}}":             "/defaults/jobs/snapshot",
		"clusters: []\nstores: {s3: {url: s3://backups, region: eu-central-1}}": "'region'",
	} {
		if err := validate([]byte(wrong)); err == nil || !strings.Contains(err.Error(), where) {
			t.Errorf("%q gives %v, want an error about %s", wrong, err, where)
		}
	}

	if err := validate([]byte("concurrency: ${JOBS}\nclusters: []\ndefaults: {rehearsal: {kubernetes: \"${ALSO}\"}}")); err != nil {
		t.Errorf("variables are refused: %v", err)
	}
}
