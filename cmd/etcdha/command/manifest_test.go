package command

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// printedManifest runs a command, and returns its output.
func printedManifest(t *testing.T, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	app := newApp("test")
	var out, errs bytes.Buffer
	app.Writer, app.ErrWriter = &out, &errs
	err = runApp(t.Context(), app, append([]string{"etcdha"}, args...))
	return out.String(), errs.String(), err
}

const configWithSecrets = `
stores:
  s3: {url: "s3://backups/etcd", accessKey: "${S3_ACCESS_KEY}", secretKeyFile: secrets/s3/secret-key}
clusters:
- name: production
  endpoints: ["https://192.0.2.21:2379"]
  stores: [s3]
  encryption: {recipients: [none]}
  jobs: {snapshot: {schedule: "@hourly"}}
`

// The output has no secrets from files beside the configuration or from the environment, and does not depend
// on whether they exist.
func TestManifestsHaveNoSecrets(t *testing.T) {
	rounds.FullOnly(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "etcdha.yaml")
	err := errors.Join(os.WriteFile(file, []byte(configWithSecrets), 0o600), os.MkdirAll(filepath.Join(dir, "secrets/s3"), 0o700))
	if err != nil {
		t.Fatal(err)
	}

	for _, command := range []string{"daemon", "cronjob"} {
		for _, form := range []string{"yaml", "json"} {
			args := []string{command, "manifest", "--config", file, "--image", "registry.example/etcdha", "-w", form}
			bare, _, err := printedManifest(t, args...)
			if err != nil {
				t.Fatal(err)
			}

			t.Setenv("S3_ACCESS_KEY", "very-secret-access")
			if err := os.WriteFile(filepath.Join(dir, "secrets/s3/secret-key"), []byte("very-secret-key"), 0o600); err != nil {
				t.Fatal(err)
			}

			stdout, stderr, err := printedManifest(t, args...)
			if err != nil || strings.Contains(stdout+stderr, "very-secret") {
				t.Errorf("%s %s: %v:\n%s%s", command, form, err, stdout, stderr)
			}
			if stdout != bare {
				t.Errorf("%s %s: the output depends on the secrets:\n%s", command, form, stdout)
			}

			for _, line := range []string{
				"kubectl -n kube-system create secret generic etcdha-env --from-env-file=etcdha.env  # lines NAME=VALUE: S3_ACCESS_KEY\n",
				"kubectl -n kube-system create secret generic s3 --from-file=secrets/s3/secret-key\n",
			} {
				if !strings.Contains(stderr, line) {
					t.Errorf("%s %s: %q is missing in stderr:\n%s", command, form, line, stderr)
				}
				if form == "yaml" && !strings.Contains(stdout, "#   "+line) {
					t.Errorf("%s %s: %q is missing in the comments of the manifest", command, form, line)
				}
			}
			if form == "json" && !json.Valid([]byte(stdout)) {
				t.Errorf("%s: invalid JSON: %s", command, stdout)
			}
		}
	}
}

// The ca-file of a store is mounted, whether the path of the configuration is relative or not.
func TestManifestMountsTheCAFileOfAStore(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	text := strings.Replace(configWithSecrets, "s3://backups/etcd", "s3://backups/etcd?ca-file=secrets/s3/ca", 1)
	if err := errors.Join(os.Mkdir("conf", 0o700), os.WriteFile("conf/etcdha.yaml", []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"conf/etcdha.yaml", filepath.Join(dir, "conf/etcdha.yaml")} {
		_, stderr, err := printedManifest(t, "daemon", "manifest", "--config", file, "--image", "registry.example/etcdha")
		if err != nil || !strings.Contains(stderr, "--from-file=secrets/s3/ca") {
			t.Errorf("%s: %v\n%s", file, err, stderr)
		}
	}
}

func TestManifestTakesTheServerFromAnAWSProfile(t *testing.T) {
	const note = "http://127.0.0.1:1, the endpoint in your AWS profile"
	file := filepath.Join(t.TempDir(), "config")
	expect.NoError(t, os.WriteFile(file, []byte("[default]\nregion = auto\nendpoint_url = http://127.0.0.1:1\n"), 0o600))

	for _, c := range []struct {
		name, profile, variable, query string
		want                           string // the end of the store's URL; "" if the command is refused
		hasNote                        bool
	}{
		{name: "the default profile", want: "%3A1&region=auto", hasNote: true},
		{name: "a typed region", query: "?region=x", want: "%3A1&region=x", hasNote: true},
		{name: "a typed endpoint", query: "?endpoint=http://127.0.0.1:2", want: "%3A2"},
		{name: "an exported endpoint", variable: "http://127.0.0.1:3", want: "%3A3&region=auto"},
		{name: "a missing profile", profile: "gone"},
		{name: "a missing profile and a typed endpoint", profile: "gone", query: "?endpoint=http://127.0.0.1:2", want: "%3A2"},
		{name: "a missing profile and an exported endpoint", profile: "gone", variable: "http://127.0.0.1:3", want: "%3A3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			for name, value := range map[string]string{
				"AWS_CONFIG_FILE": file, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_EC2_METADATA_DISABLED": "true", "AWS_PROFILE": c.profile,
				"AWS_ENDPOINT_URL": c.variable, "AWS_ENDPOINT_URL_S3": "", "AWS_REGION": "", "AWS_DEFAULT_REGION": "",
			} {
				t.Setenv(name, value)
			}

			stdout, stderr, err := printedManifest(t, "cronjob", "manifest", "--schedule", "@daily", "--image", "x", "--encrypt-to", "none",
				"--store", "s3://backups/etcd"+c.query)
			if c.want == "" {
				expect.Contains(t, err, `AWS profile "gone"`)
				expect.Equal(t, "is a usage error", errors.Is(err, fail.ErrUsage), true)
				return
			}

			expect.NoError(t, err)
			expect.Contains(t, stdout, c.want+`"}`)
			expect.Equal(t, "has the note", strings.Contains(stderr, note), c.hasNote)
		})
	}
}

// The image is required.
func TestManifestImage(t *testing.T) {
	file := filepath.Join(t.TempDir(), "etcdha.yaml")
	if err := os.WriteFile(file, []byte(configWithSecrets), 0o600); err != nil {
		t.Fatal(err)
	}
	stdout, _, err := printedManifest(t, "daemon", "manifest", "--config", file)
	expect.ErrorIs(t, err, fail.ErrUsage)
	expect.Equal(t, "hint", fail.Hint(err).Text, "--image IMAGE")
	expect.Equal(t, "stdout", stdout, "")
}

// Invalid flags and files are usage errors, and nothing is printed.
func TestManifestUsage(t *testing.T) {
	rounds.FullOnly(t)
	file := filepath.Join(t.TempDir(), "etcdha.yaml")
	if err := os.WriteFile(file, []byte("clusterz: []\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for err, args := range map[string][]string{
		"no configuration":               {},
		"no such file":                   {"--config", file + ".other"},
		`clusterz`:                       {"--config", file},
		`--write-out "table"`:            {"--config", file, "-w", "table"},
		`--db-size "much"`:               {"--config", file, "--db-size", "much"},
		`--db-size "2EiB" is not a size`: {"--config", file, "--db-size", "2EiB"},
	} {
		stdout, _, got := printedManifest(t, append([]string{"cronjob", "manifest", "--image", "registry.example/etcdha"}, args...)...)
		expect.ErrorIs(t, got, fail.ErrUsage)
		expect.Contains(t, got, err)
		expect.Equal(t, err+": stdout", stdout, "")
	}
}
