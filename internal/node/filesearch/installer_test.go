package filesearch_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/filesearch"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// Each archive is a host. Its comment has the files beyond the token and the CAs, and then the omitted ones.
func TestFilesOfInstallers(t *testing.T) {
	for _, name := range []string{"k0s", "k3s", "rke2"} {
		archive, err := txtar.ParseFile("testdata/" + name + ".txtar")
		expect.NoError(t, err)
		root := t.TempDir()
		for _, f := range archive.Files {
			expect.NoError(t, os.MkdirAll(filepath.Join(root, filepath.Dir(f.Name)), 0o700))
			expect.NoError(t, os.WriteFile(filepath.Join(root, f.Name), f.Data, 0o600))
		}
		i := etcdflags.OfHost(root).Installer
		files, omitted := filesearch.OfInstaller(root, i)
		if got := strings.Join(slices.Concat(files[len(i.Keep):], omitted), "\n") + "\n"; got != string(archive.Comment) {
			t.Errorf("%s:\n%s\nwant:\n%s", name, got, archive.Comment)
		}
	}
}

func TestMissingEtcdCAKeyIsReported(t *testing.T) {
	const ca, key = "/etc/ssl/etcd/ssl/ca.pem", "/etc/ssl/etcd/ssl/ca-key.pem"
	root := t.TempDir()
	expect.NoError(t, os.MkdirAll(filepath.Dir(root+ca), 0o700))

	for _, step := range []struct{ written, want, lacked string }{
		{ca, ca + " " + key + ": missing here", key},
		{key, ca + " " + key, ""},
	} {
		expect.NoError(t, os.WriteFile(root+step.written, nil, 0o600))

		files, omitted := filesearch.OfInstaller(root, etcdflags.OfHost(root).Installer)
		lacked := installer.LackedCAKey(func(name string) bool { return slices.Contains(files, name) })
		if got := strings.Join(slices.Concat(files, omitted), " "); got != step.want || lacked != step.lacked {
			t.Errorf("%+v: got %q, and %q is lacked", step, got, lacked)
		}
	}
}
