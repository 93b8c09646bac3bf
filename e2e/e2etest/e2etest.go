// Package e2etest has what the tests of the built binary share: real etcd clusters, processes of etcdha, stores and
// test data. A function that takes a *testing.T fails the test if it cannot do its work, and stops what it has started
// when the test ends.
//
// Each package that uses it calls [Main] from its TestMain.
package e2etest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/storage/azblob/azblobtest"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// Bin is the directory in which make builds etcdha and the tools. [Main] sets it.
var Bin string

// EtcdVersions are the supported releases of etcd.
var EtcdVersions = []string{"35", "36", "37"}

// Main finds the binaries, replaces the caller's variables of etcd and of the stores, and runs the tests of a package.
func Main(m *testing.M) {
	root, err := moduleRoot()
	if err == nil {
		Bin = filepath.Join(root, "bin")
		_, err = os.Stat(filepath.Join(Bin, "etcdha"))
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "e2e: %v\nhint: make test builds what these tests run\n", err)
		os.Exit(2) //nolint:forbidigo // a test binary's own exit
	}
	for _, name := range os.Environ() {
		if key, _, _ := strings.Cut(name, "="); strings.HasPrefix(key, "ETCD") {
			_ = os.Unsetenv(key) // the variables of the caller must not affect the tests
		}
	}
	s3test.Setenv()
	azblobtest.Setenv()
	m.Run()
}

// moduleRoot returns the nearest directory with a go.mod, from the directory of the tested package upwards.
func moduleRoot() (string, error) {
	start, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for dir := start; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
	}
	return "", fmt.Errorf("%s is not in a Go module", start)
}

// Tool returns the path of a built binary, such as "etcd37/etcdctl".
func Tool(name string) string {
	name = filepath.Join(Bin, name)
	_, _ = os.Stat(name) // so that go test runs the tests again if the binary has changed
	return name
}
