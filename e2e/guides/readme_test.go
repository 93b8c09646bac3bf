package guides

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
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

// TestReadme_long types every example that names it. Two stories of e2e/nodes type one example each.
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
	if want := map[string]int{"TestPods": 1, "TestRewiring": 1}; !maps.Equal(onNodes, want) {
		t.Errorf("the README has examples for %v, but the stories type %v", onNodes, want)
	}
}

func TestTimesInTheReadmeWereMeasured(t *testing.T) {
	readme, err := os.ReadFile("../../README.md")
	expect.NoError(t, err)
	measured, err := os.ReadFile("../../docs/performance.md")
	expect.NoError(t, err)
	expect.Contains(t, string(measured), regexp.MustCompile(`[\d.]+ (s|GiB)\b`).FindAllString(string(readme), -1)...)
}
