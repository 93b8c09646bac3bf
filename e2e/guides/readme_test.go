package guides

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

func TestReadme_long(t *testing.T) {
	t.Parallel()
	s := newShell(t, "README.md")
	s.prepare(`export GOBIN="$PWD/bin" PATH="$PWD/bin:$PATH"`)
	s.replace("/var/backups/etcd", filepath.Join(s.dir, "etcd"))
	s.dir = filepath.Dir(e2etest.Bin)
	s.types("CGO_ENABLED=0 go install")
	cluster := e2etest.StartCluster(t, "37", 1)
	cluster.FillPlain(t, 10)
	s.connect(cluster)
	s.finish()
}

// TestReadme_long types every example that names it. Stories of e2e/nodes type the others.
func TestEveryLineOfTheReadmeIsRun(t *testing.T) {
	blocks, err := manual.Read("README.md")
	expect.NoError(t, err)
	onNodes := make(map[string]int)
	for _, b := range blocks {
		if b.Test == "" || len(b.Examples()) == 0 {
			t.Errorf("no test runs this block; make it a console block that names a test:\n%s", b.Text)
		} else if b.Test != "TestReadme_long" {
			onNodes[b.Test] += len(b.Examples())
		}
	}
	if want := map[string]int{"TestReadmeOnNodes": 5, "TestPods": 2, "TestOneLineChanges": 1}; !maps.Equal(onNodes, want) {
		t.Errorf("the README has examples for %v, but the stories type %v", onNodes, want)
	}
}

// figuresIn returns the first group of each match in a file of the repository. It fails the test if nothing matches.
func figuresIn(t *testing.T, file, pattern string) (figures []string) {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("../..", file))
	expect.NoError(t, err)
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(content), -1) {
		figures = append(figures, match[1])
	}
	if len(figures) == 0 {
		t.Fatalf("nothing in %s matches %s", file, pattern)
	}
	return figures
}

func TestTimesInTheReadmeWereMeasured(t *testing.T) {
	for _, pattern := range []string{`([\d.]+ s)\b`, `([\d.]+ GiB)`} {
		measured := figuresIn(t, "docs/performance.md", pattern)
		for _, figure := range figuresIn(t, "README.md", pattern) {
			if !slices.Contains(measured, figure) {
				t.Errorf("docs/performance.md lacks %s", figure)
			}
		}
	}
}

func TestReadmeHasTheDefaultsOfInit(t *testing.T) {
	for claim, setting := range map[string]string{
		`about (\d+) seconds with a bucket`: `captureInterval: (\d+)s`,
		`of the last (\d+) days`:            `moments: (\d+)d`,
	} {
		got, want := figuresIn(t, "README.md", claim), figuresIn(t, "cmd/etcdha/command/initcmd/config.yaml.tmpl", setting)
		if !slices.Equal(got, want) {
			t.Errorf("%s: the README has %s, but init writes %s", claim, got, want)
		}
	}
	if claim := figuresIn(t, "README.md", `(a second with a directory)`); changelog.DefaultInterval > time.Second {
		t.Errorf("the README claims %q, but the interval is %s", claim, changelog.DefaultInterval)
	}
}
