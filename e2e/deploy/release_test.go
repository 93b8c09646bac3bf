package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
)

// ofTree returns the content of a file of the repository.
func ofTree(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("../..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// systemd accepts the unit, and rates its exposure as low.
func TestServiceIsHardened(t *testing.T) {
	need.Programs(t, "systemd-analyze")
	text := strings.ReplaceAll(ofTree(t, "deploy/systemd/etcdha.service"), "/usr/bin/etcdha", e2etest.Tool("etcdha"))
	unit := filepath.Join(t.TempDir(), "etcdha.service")
	if err := os.WriteFile(unit, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, args := range [][]string{
		{"verify", "--man=no", unit},
		{"security", "--offline=true", "--threshold=20", unit}, // exposure in tenths; 100 is the worst
	} {
		out, err := exec.CommandContext(t.Context(), "systemd-analyze", args...).CombinedOutput()
		if err != nil {
			t.Errorf("systemd-analyze %s: %v\n%s", args[0], err, out)
		}
		if args[0] == "verify" {
			expect.Omits(t, string(out), "etcdha.service")
		}
	}
}

// release has the checked parts of .goreleaser.yaml.
type release struct {
	Builds  []struct{ Targets []string }
	Dockers []struct {
		Dockerfile       string
		Platforms, Flags []string
	} `yaml:"dockers_v2"`
	SBOMs   []struct{ Artifacts string }
	Release struct{ Prerelease string }
}

// A release is built for the platforms that make check covers, and has bills of materials. e2e/install tests its files.
func TestReleasePlatforms(t *testing.T) {
	var r release
	if err := yaml.Unmarshal([]byte(ofTree(t, ".goreleaser.yaml")), &r); err != nil {
		t.Fatal(err)
	}

	platforms := strings.Fields(regexp.MustCompile(`(?m)^PLATFORMS := (.*)$`).FindStringSubmatch(ofTree(t, "Makefile"))[1])
	var built []string
	for _, target := range r.Builds[0].Targets {
		built = append(built, strings.Replace(target, "_", "/", 1))
	}
	if !slices.Equal(built, platforms) {
		t.Errorf("built for %v, and checked for %v", built, platforms)
	}

	if len(r.SBOMs) != 1 || r.SBOMs[0].Artifacts != "archive" {
		t.Errorf("bills of materials: %+v", r.SBOMs)
	}
	if r.Release.Prerelease != "auto" {
		t.Error("the tag of a release candidate would become a full release")
	}
}

// The image for each platform of Linux has only one binary, and runs as an unprivileged user.
func TestImagesAreFromScratch(t *testing.T) {
	var r release
	if err := yaml.Unmarshal([]byte(ofTree(t, ".goreleaser.yaml")), &r); err != nil {
		t.Fatal(err)
	}
	d := r.Dockers[0]
	if !slices.Equal(d.Platforms, []string{"linux/amd64", "linux/arm64"}) || !slices.Equal(d.Flags, []string{"--target=released"}) {
		t.Errorf("images: %+v", d)
	}

	stages := make(map[string]string) // base of each stage, by name
	last := ""
	for line := range strings.SplitSeq(ofTree(t, r.Dockers[0].Dockerfile), "\n") {
		words := strings.Fields(line)
		switch {
		case len(words) > 1 && words[0] == "FROM" && !strings.HasPrefix(words[1], "--"):
			last = words[1]
			if len(words) == 4 {
				stages[words[3]] = words[1]
			}
		case len(words) > 1 && words[0] == "USER" && words[1] != "65532:65532":
			t.Errorf("the user is %s", words[1])
		}
	}

	expect.Equal(t, "base of the last stage", last, "image")
	expect.Equal(t, "base of the stage released", stages["released"], "image")
	expect.Equal(t, "base of the stage image", stages["image"], "scratch")
	if !strings.Contains(ofTree(t, r.Dockers[0].Dockerfile), "\nUSER 65532:65532\nENTRYPOINT [\"/etcdha\"]\n") {
		t.Error("the image does not run etcdha as an unprivileged user")
	}
}
