package kubeadm

import (
	"os"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

// A kube-apiserver does not start without the files that its configurations name, and nobody reaches it without the load
// balancer beside it.
func TestFilesReferencedByConfigurationsAreIncluded(t *testing.T) {
	archive, err := txtar.ParseFile("testdata/host.txtar")
	if err != nil {
		t.Fatal(err)
	}
	files := make(map[string]string)
	for _, f := range archive.Files {
		files[f.Name] = string(f.Data)
	}
	root := writeHost(t, files)
	program := root + "/srv/policies/images/login"
	if err := os.WriteFile(program, []byte("\x7fELF\x00"), 0o600); err != nil {
		t.Fatal(err)
	}

	kept, omitted, err := Files(root)
	if err != nil {
		t.Fatal(err)
	}

	var got strings.Builder
	for _, name := range kept {
		got.WriteString("kept    " + strings.TrimPrefix(name, root) + "\n")
	}
	for _, name := range omitted {
		got.WriteString("omitted " + name + "\n")
	}
	_, want, _ := strings.Cut(string(archive.Comment), "\n\n")
	if got.String() != strings.TrimSuffix(want, "\n") {
		t.Errorf("got\n%s\nwant\n%s", got.String(), want)
	}
}
