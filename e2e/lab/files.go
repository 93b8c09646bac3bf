//go:build linux

package lab

import (
	"bytes"
	"embed"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"text/template"
)

//go:embed files
var files embed.FS

// embedded returns a file that is known to exist.
func embedded(name string) []byte {
	text, err := files.ReadFile(name)
	if err != nil {
		panic(err)
	}
	return text
}

// render executes an embedded file as a template.
func render(name string, data any) ([]byte, error) {
	t, err := template.New(name).Parse(string(embedded(name)))
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	err = t.Execute(&text, data)
	return text.Bytes(), err
}

func mkdirs(dirs ...string) error {
	for _, dir := range dirs {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}
	return nil
}

// writeFile writes a file, and makes its directory.
func writeFile(name string, data []byte, mode fs.FileMode) error {
	if err := mkdirs(filepath.Dir(name)); err != nil {
		return err
	}
	return os.WriteFile(name, data, mode)
}

// linkOrCopy makes a hard link to a file, or a copy if it is on another file system.
func linkOrCopy(from, to string) error {
	from, err := filepath.EvalSymlinks(from)
	if err != nil || os.Link(from, to) == nil {
		return err
	}
	return run("", "cp", from, to)
}

// cloneContainerd gives a node containerd's state from the cache: hard links to the layers, which never change, and copies of the
// databases. That takes no time, and the machine has each program in memory once.
func cloneContainerd(from, to string) error {
	if err := mkdirs(filepath.Dir(to)); err != nil {
		return err
	}
	if err := run("", "cp", "--archive", "--link", from, to); err != nil {
		return err
	}
	databases, _ := filepath.Glob(filepath.Join(from, "*", "*.db")) // the pattern is valid
	for _, db := range databases {
		if err := run("", "cp", "--remove-destination", db, to+strings.TrimPrefix(db, from)); err != nil {
			return err
		}
	}
	return nil
}
