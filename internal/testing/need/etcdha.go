package need

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// Etcdha ends the test unless bin/etcdha was built after the last change of its sources.
func Etcdha(t T) {
	t.Helper()
	binary := Built(t, "etcdha")
	stamp := binary + ".stamp" // make touches it, because it does not replace an equal binary
	if newest(sources()...).After(newest(binary, stamp)) {
		missing(t, "a current bin/etcdha", "bin/etcdha")
	}
}

// DependOnSources makes go test run the tests again if a source of bin/etcdha has changed. A test has to call it: go test
// does not see what TestMain reads.
func DependOnSources() { newest(sources()...) }

// newest returns the time of the last change of the files that exist.
func newest(files ...string) (last time.Time) {
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}

var sources = sync.OnceValue(findSources)

// findSources returns the files that may be compiled or embedded into the binary.
func findSources() (files []string) {
	otherDirs := []string{"bin", "dist", "docs", "e2e", "hack", "testdata", "testing"}
	extensions := []string{".go", ".mod", ".css", ".html", ".js", ".service", ".sh", ".tmpl", ".tpl", ".yaml"}
	_ = fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, _ error) error {
		if path == "." {
			return nil
		}
		name := entry.Name()
		ignored := name[0] == '.' || strings.HasSuffix(name, "_test.go") || slices.Contains(otherDirs, name)
		if ignored && entry.IsDir() {
			return fs.SkipDir
		}
		if !ignored && slices.Contains(extensions, filepath.Ext(name)) {
			files = append(files, filepath.Join(root, path))
		}
		return nil
	})
	return files
}
