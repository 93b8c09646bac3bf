package ci

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// ofTree returns a file of the repository.
func ofTree(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("../..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// If a tool uses another version of a module, make test compiles its dependents twice.
func TestToolsShareCompiledPackages(t *testing.T) {
	required := regexp.MustCompile(`(?m)^\t(\S+) (v\S+)`)
	versions := make(map[string]string)
	for _, m := range required.FindAllStringSubmatch(ofTree(t, "go.mod"), -1) {
		versions[m[1]] = m[2]
	}
	for _, dir := range []string{"hack/tools/etcd37", "hack/tools/versitygw"} {
		for _, m := range required.FindAllStringSubmatch(ofTree(t, dir+"/go.mod"), -1) {
			if want, shared := versions[m[1]]; shared && want != m[2] {
				t.Errorf("%s differs from the version in etcdha: go -C %s get %s@%s", m[2], dir, m[1], want)
			}
		}
	}
}
