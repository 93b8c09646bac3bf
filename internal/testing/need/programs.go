package need

import (
	"bytes"
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// builtBy maps entries of bin to their make targets. make tools builds all other entries.
var builtBy = map[string]string{
	"etcdha":     "test",
	"etcd37":     "test",
	"versitygw":  "test",
	"bbolt":      "bin/bbolt",
	"coredns":    "test-nodes",
	"etcd34":     "test-nodes",
	"goreleaser": "test-install",
	"kubernetes": "kubernetes",
	"released":   "test-nodes",
}

// root is the directory of the checkout. It is found at the start, before a test changes its directory.
var root = findRoot()

// findRoot does not look for go.mod, because the checkout has nested modules.
func findRoot() string {
	start, _ := os.Getwd()
	for dir := start; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "internal", "testing", "need")); err == nil {
			return dir
		}
	}
	return start
}

// Bin returns the directory in which make builds programs. It may not exist.
func Bin() string { return filepath.Join(root, "bin") }

// Built returns the path of a program in bin, such as "etcd37/etcdctl". It ends the test if the program is missing.
func Built(t T, name string) string {
	t.Helper()
	path := filepath.Join(Bin(), name)
	if _, err := os.Stat(path); err != nil {
		entry, _, _ := strings.Cut(name, "/")
		if strings.HasPrefix(entry, "kubernetes-") {
			entry = "kubernetes"
		}
		missing(t, "bin/"+name, cmp.Or(builtBy[entry], "tools"))
	}
	return path
}

// Programs ends the test unless all programs exist. A name is "bin/" and the argument of [Built], the absolute form of
// that, or a program in PATH that Debian has after make packages. Other paths are the test's own, and are not checked.
func Programs(t T, names ...string) {
	t.Helper()
	for _, name := range names {
		built, inBin := strings.CutPrefix(strings.TrimPrefix(name, root+"/"), "bin/")
		if inBin {
			Built(t, built)
		} else if !strings.Contains(name, "/") {
			Installed(t, "packages", name)
		}
	}
}

// Installed ends the test unless all programs are in PATH. target is the make target that installs them.
func Installed(t T, target string, names ...string) {
	t.Helper()
	for _, name := range names {
		OneOf(t, target, name)
		if name == "openssl" && isLibreSSL() {
			missing(t, name, target)
		}
	}
}

// OneOf is like [Installed] for a program that has several names. It returns the path.
func OneOf(t T, target string, names ...string) string {
	t.Helper()
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	missing(t, names[0], target)
	return ""
}

// isLibreSSL reports whether openssl is the program of macOS, which lacks options that the tests use.
var isLibreSSL = sync.OnceValue(func() bool {
	out, _ := exec.Command("openssl", "version").Output()
	return bytes.HasPrefix(out, []byte("LibreSSL"))
})
