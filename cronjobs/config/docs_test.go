package config_test

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/payload"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status/jobname"
)

var (
	documented = regexp.MustCompile("^\\| `([^`]+)` \\| (.*?) \\|(?: (.*?) ?\\|)?$")
	link       = regexp.MustCompile(`\[([^]]+)]\([^)]+\)`)
)

// documentation returns the keys of each section, after its name, and the descriptions as SECTION.KEY.
func documentation(t *testing.T) (sections [][]string, descriptions map[string]string) {
	t.Helper()
	data, err := os.ReadFile("../../docs/daemon-config.md")
	if err != nil {
		t.Fatal(err)
	}

	descriptions = make(map[string]string)
	var title, column string
	for line := range strings.Lines(string(data)) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "##") {
			title = strings.TrimLeft(line, "# ")
		}
		if strings.HasPrefix(line, "| key | ") {
			sections = append(sections, []string{title})
		}
		if header, ok := strings.CutPrefix(line, "| key | meaning | "); ok {
			column = strings.TrimSuffix(header, " |")
		}
		if m := documented.FindStringSubmatch(line); m != nil {
			last := len(sections) - 1
			sections[last] = append(sections[last], m[1])
			text := link.ReplaceAllString(m[2], "$1")
			switch {
			case strings.Contains(m[3], "required"):
				text += " (" + m[3] + ")"
			case m[3] != "" && m[3] != "see above":
				text += " (" + column + ": " + link.ReplaceAllString(m[3], "$1") + ")"
			}
			descriptions[sections[last][0]+"."+m[1]] = text
		}
	}
	return sections, descriptions
}

// The documentation has all keys, in the same sections and order as the reader.
func TestDocumentationHasAllKeys(t *testing.T) {
	got, _ := documentation(t)
	if diff := cmp.Diff(config.Keys(), got); diff != "" {
		t.Errorf("documented keys (-want +got):\n%s", diff)
	}
}

// The example in the documentation is valid, and a mistake in it gives the documented error.
func TestDocumentationIsTrue(t *testing.T) {
	data, err := os.ReadFile("../../docs/daemon-config.md")
	if err != nil {
		t.Fatal(err)
	}

	_, rest, _ := strings.Cut(string(data), "backs something up:\n\n")
	block, rest, _ := strings.Cut(rest, "\n\n`")
	example := strings.ReplaceAll(block, "\n    ", "\n")
	example = strings.TrimPrefix(example, "    ") + "\n"

	file, err := config.ReadData("config.yaml", []byte(example), world)
	if err != nil {
		t.Fatalf("read the example: %v\n%s", err, example)
	}
	if len(file.Clusters) != 1 {
		t.Fatalf("the example has %d clusters, want 1:\n%s", len(file.Clusters), example)
	}
	if jobs := file.Clusters[0].Jobs; len(jobs) != 1 {
		t.Fatalf("the example has %d jobs, want 1:\n%s", len(jobs), example)
	}

	_, rest, _ = strings.Cut(rest, "    config.yaml")
	want, _, _ := strings.Cut("config.yaml"+rest, "\n")
	_, err = config.ReadData("config.yaml", []byte(strings.Replace(example, "{schedule", "{shedule", 1)), world)
	if err == nil || err.Error() != want {
		t.Errorf("the error is\n%v\nand documented as\n%s", err, want)
	}
}

// The configuration of the packages is valid, and its store is a directory that the service can write to.
func TestPackagedConfig(t *testing.T) {
	file := read(t, "../../deploy/systemd/config.yaml", config.Options{
		LookupEnv: func(name string) (string, bool) { return "/run/credentials", name == "CREDENTIALS_DIRECTORY" },
	})
	unit, err := os.ReadFile("../../deploy/systemd/etcdha.service")
	if err != nil {
		t.Fatal(err)
	}
	dir, ok := strings.CutPrefix(file.Clusters[0].Stores[0].URL, "/var/lib/")
	if !ok || !regexp.MustCompile(`(?m)^StateDirectory=.* `+dir+`$`).Match(unit) {
		t.Errorf("the service does not make %s", file.Clusters[0].Stores[0].URL)
	}
	for _, name := range []string{file.Clusters[0].CACert, file.Clusters[0].Cert, file.Clusters[0].Key} {
		if !strings.Contains(string(unit), "\nLoadCredential="+filepath.Base(name)+":") {
			t.Errorf("the service does not get %s", name)
		}
	}
}

// The example configuration is valid and has every key, in use or commented out.
func TestExampleHasAllKeys(t *testing.T) {
	const path = "../../deploy/config.example.yaml"
	file := read(t, path, world)
	if len(file.Clusters) != 2 {
		t.Fatalf("got %d clusters, want 2: %+v", len(file.Clusters), file.Clusters)
	}
	expect.Equal(t, "number of jobs", len(file.Clusters[0].Jobs), len(jobname.All))
	if file.Clusters[0].Local == "" {
		t.Errorf("the first cluster has no local member: %+v", file.Clusters[0])
	}
	if got := jobsOf(file.Clusters[1]); !strings.Contains(got, "snapshot 0 */6 * * * 1h0m0s 30m0s") || strings.Contains(got, "rehearse") {
		t.Errorf("jobs of its second cluster are %s", got)
	}

	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	// A key in use is followed by a colon. One that is commented out is a whole word of a comment.
	var used, commented []byte
	for line := range bytes.Lines(data) {
		code, comment, _ := bytes.Cut(line, []byte("#"))
		used, commented = append(used, code...), append(commented, comment...)
		used, commented = append(used, '\n'), append(commented, '\n')
	}

	for _, section := range config.Keys() {
		for _, key := range section[1:] {
			inUse := regexp.MustCompile(`(?m)(^|[\s{-])` + key + `:`).Match(used)
			asComment := regexp.MustCompile(`(?m)(^|or )\s*` + key + `(:| *$)`).Match(commented)
			if !inUse && !asComment {
				t.Errorf("it does not have %s of %s", key, section[0])
			}
		}
	}
}

// The schema takes its descriptions from the same page.
func TestTemplatesAndInstallersAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/daemon-config.md")
	if err != nil {
		t.Fatal(err)
	}

	for key, names := range map[string][]string{"template": payload.Names, "files": installer.Words()} {
		for _, name := range names {
			if !regexp.MustCompile("(?m)^\\| `" + key + "` .*`" + name + "`").Match(page) {
				t.Errorf("docs/daemon-config.md: the row of the key %s lacks `%s`", key, name)
			}
		}
	}
}
