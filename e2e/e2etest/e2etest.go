// Package e2etest has the shared helpers of the end-to-end tests: real etcd clusters, processes of etcdha, stores and
// test data. A function that takes a *testing.T fails the test if it cannot do its work, and stops what it has started
// when the test ends.
//
// Each package that uses it calls [Main] from its TestMain.
package e2etest

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/storage/azblob/azblobtest"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// Bin is the directory in which make builds etcdha and the tools.
var Bin = need.Bin()

// EtcdVersions are the supported releases of etcd.
var EtcdVersions = []string{"35", "36", "37"}

// GOGC is the value of that variable for the programs that the tests start. With it, a short command ends before its first garbage
// collection. make bench measures memory with Go's default.
const GOGC = "400"

// Main replaces the caller's variables of etcd and of the stores, and runs the tests of a package.
// It skips them unless etcdha and etcd 3.7 are built.
func Main(m *testing.M) {
	need.Etcdha(need.Suite())
	need.Programs(need.Suite(), "bin/etcd37/etcd", "bin/etcd37/etcdctl", "bin/etcd37/etcdutl")
	need.TimeForLongTests()
	for _, name := range os.Environ() {
		if key, _, _ := strings.Cut(name, "="); strings.HasPrefix(key, "ETCD") {
			_ = os.Unsetenv(key) // the variables of the caller must not affect the tests
		}
	}
	_ = os.Setenv("GOGC", GOGC)
	s3test.Setenv()
	azblobtest.Setenv()
	m.Run()
}

var dependOnSources = sync.OnceFunc(need.DependOnSources)

// Tool returns the path of a built binary, such as "etcd37/etcdctl". [Main] and [Run] check that it exists; a test that
// starts another program by itself calls [need.Built].
func Tool(name string) string {
	dependOnSources()
	name = filepath.Join(Bin, name)
	_, _ = os.Stat(name) // so that go test runs the tests again if the binary has changed
	return name
}
