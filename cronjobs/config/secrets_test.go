package config_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/golden"
)

// Neither logs nor encoders print the secrets of a configuration.
func TestSecretsArePrintedNowhere(t *testing.T) {
	var all strings.Builder
	for _, path := range []string{"testdata/right/texts.yaml", "testdata/right/defaults.yaml", "../../deploy/config.example.yaml"} {
		file := read(t, path, world)
		var out bytes.Buffer
		for _, handler := range []slog.Handler{slog.NewTextHandler(&out, nil), slog.NewJSONHandler(&out, nil)} {
			log := slog.New(handler)
			log.Info("read", "file", file, "clusters", file.Clusters, "hook", file.Webhooks, "password", file.Clusters[0].Password)
		}
		for _, value := range []any{file, *file, file.Clusters, file.Stores, file.Webhooks, file.Clusters[0].Password} {
			for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d", "%T"} {
				fmt.Fprintf(&out, verb+"\n", value)
			}
			asJSON, err := json.Marshal(value)
			asYAML, yamlErr := yaml.Marshal(value)
			if err != nil || yamlErr != nil {
				t.Fatal(err, yamlErr)
			}
			out.Write(asJSON)
			out.Write(asYAML)
		}
		all.WriteString(out.String())
	}

	hex := fmt.Sprintf("%x", "hunter2")
	if text := strings.ToLower(all.String()); strings.Contains(text, "hunter2") || strings.Contains(text, hex) {
		t.Error("a secret is printed")
	}
	if !strings.Contains(all.String(), "(secret)") || !strings.Contains(all.String(), "production") {
		t.Error("nothing is printed")
	}
	if fmt.Sprint(config.Secret("")) != "" {
		t.Error("the secrets are not marked as such")
	}
}

// A file that is read without its secrets has the same references.
func TestReferencesWithoutSecrets(t *testing.T) {
	without := config.Options{
		LookupEnv: func(string) (string, bool) { return config.Placeholder, true },
		ReadFile:  func(string) ([]byte, error) { return []byte(config.Placeholder), nil },
	}
	for _, path := range []string{
		"testdata/right/texts.yaml", "testdata/right/defaults.yaml", "../../deploy/config.example.yaml",
		"testdata/wrong/variable-with-wrong-content.yaml",
	} {
		file := read(t, path, without)
		if strings.HasPrefix(path, "testdata/wrong") {
			continue
		}
		with := read(t, path, world)
		if diff := cmp.Diff(with.References(), file.References()); diff != "" {
			t.Errorf("%s: references without the secrets (-want +got):\n%s", path, diff)
		}
	}

	var lines []string
	for _, ref := range read(t, "testdata/right/texts.yaml", without).References() {
		lines = append(lines, fmt.Sprintf("%d %s %s", ref.Line, ref.Kind, filepath.Base(ref.Name)))
	}
	want := "4 variable ON_CALL_URL, 6 variable CHAT_TOKEN, 8 variable DOLLAR, " +
		"9 secret file chat-url, 10 secret file token, 15 variable BUCKET, " +
		"17 secret file s3-access-key, 18 secret file s3-secret-key, 19 variable SECRET, 23 secret file password"
	if got := strings.Join(lines, ", "); got != want {
		t.Errorf("references are\n%s\nwant\n%s", got, want)
	}

	lines = nil
	for _, ref := range read(t, "testdata/right/defaults.yaml", without).References() {
		lines = append(lines, fmt.Sprintf("%d %s %s", ref.Line, ref.Kind, ref.Name))
	}
	want = "6 file testdata/right/ca.crt, 6 file testdata/right/client.crt, " +
		"6 file testdata/right/client.key, 7 secret file testdata/right/password, " +
		"12 file testdata/right/id, 28 file /etc/other-ca.crt, 29 variable SECRET"
	if got := strings.Join(lines, ", "); got != want {
		t.Errorf("references are\n%s\nwant\n%s", got, want)
	}
}

// A password in the defaults is reported even if every cluster overrides it, because a ConfigMap of the file
// would contain it.
func TestUnusedSecretIsReported(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "etcdha.yaml")
	text := `stores: {s3: {url: "s3://backups/etcd"}}
defaults:
  auth: {user: root, password: hunter2}
clusters:
- name: production
  endpoints: [https://10.0.0.11:2379]
  auth: {passwordFile: password}
  stores: [s3]
  jobs: {snapshot: {schedule: "@hourly"}}
`
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	refs := read(t, path, config.Options{ReadFile: func(string) ([]byte, error) { return []byte("other"), nil }}).References()
	want := []config.Reference{
		{Kind: config.Literal, Name: "defaults.auth.password", Line: 3},
		{Kind: config.SecretFile, Name: filepath.Join(dir, "password"), Line: 7},
	}
	if diff := cmp.Diff(want, refs); diff != "" {
		t.Errorf("references (-want +got):\n%s", diff)
	}
}

// A value that can also come from a file is a secret, except the access key of a store.
func TestSecretKeysAreRecognized(t *testing.T) {
	for _, section := range config.Keys() {
		for _, key := range section[1:] {
			inFile := slices.Contains(section, key+"File")
			if got := config.SecretKeys.MatchString(section[0] + "." + key); got != (inFile && key != "accessKey") {
				t.Errorf("%s of %s is a secret: %t", key, section[0], got)
			}
		}
	}
}

// The chart refuses the same keys in plain text.
func TestSecretKeysOfTheChart(t *testing.T) {
	const file = "../../deploy/helm/etcdha/templates/_secrets.tpl"
	want := `{{/* Made from secretKeys in cronjobs/config by: go test ./cronjobs/config -args -update */}}
{{- define "etcdha.secretKeys" -}}
` + config.SecretKeys.String() + `
{{- end -}}
`
	if *golden.Update {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil { //nolint:gosec // it is a source file
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("%s is not up to date (%v); make it anew: go test ./cronjobs/config -args -update", file, err)
	}
}

// A store has the secrets that its kind declares. They are not printed, and those in plain text are reported.
func TestSecretsOfAnotherKindOfStore(t *testing.T) {
	file, err := config.ReadData("/etc/etcdha/config.yaml", []byte(`stores:
  a: {url: "azblob://backups/a", connectionString: "AccountName=x;AccountKey=hunter2+/=="}
  b: {url: "azblob://backups/b", clientCertificateFile: azure.pem}
clusters:
- {name: production, endpoints: [https://10.0.0.11:2379], stores: [a, b], jobs: {snapshot: {schedule: "@hourly"}}}
`), world)
	if err != nil {
		t.Fatal(err)
	}

	a, b := file.Stores[0], file.Stores[1]
	if diff := cmp.Diff(map[string]string{"connectionString": "AccountName=x;AccountKey=hunter2+/=="}, a.Secrets()); diff != "" {
		t.Errorf("secrets (-want +got):\n%s", diff)
	}
	if printed := fmt.Sprintf("%v %#v", a, a); strings.Contains(printed, "hunter2") {
		t.Errorf("the store is printed as %s", printed)
	}

	want := []config.Reference{
		{Kind: config.Literal, Name: "stores.a.connectionString", Line: 2},
		{Kind: config.PlainFile, Name: "/etc/etcdha/azure.pem", Line: 3},
	}
	if !slices.Contains(b.Files(), want[1].Name) {
		t.Errorf("references are %+v and files %q, want %+v", file.References(), b.Files(), want)
	} else if diff := cmp.Diff(want, file.References()); diff != "" {
		t.Errorf("references (-want +got):\n%s", diff)
	}
}
