package file

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestDeniedHintFitsTheCause(t *testing.T) {
	root := t.TempDir()
	self, other := os.Geteuid(), os.Geteuid()+4242
	chown, chmod := "chown -R "+userName(other)+" "+root, "chmod -R u+rwX "+root
	expect.NoError(t, os.Mkdir(filepath.Join(root, "open"), 0o700))
	expect.NoError(t, os.Mkdir(filepath.Join(root, "closed"), 0o500))

	for _, c := range []struct {
		root, name string
		uid        int
		want       string
	}{
		{root, "closed/new", self, "run: " + chmod},
		{root, "open/new", other, "run: " + chown},
		{root, "closed", other, "run: " + chown + " && " + chmod},
		{root, "open", self, "a network share"},
		{filepath.Join(root, "closed/store"), ".", other, "enter that directory, or move the store"},
	} {
		if got := deniedHint(c.root, c.name, c.uid).Text; !strings.HasSuffix(got, c.want) {
			t.Errorf("%s as user %d: got %q, want the ending %q", c.name, c.uid, got, c.want)
		}
	}
}

func TestDeniedPutNamesTheDirectory(t *testing.T) {
	root := t.TempDir()
	s, err := Open(t.Context(), &url.URL{Scheme: "file", Path: root}, false)
	expect.NoError(t, err)
	s.(*Store).link = func(*os.Root, string, string) error { return syscall.EACCES }

	err = s.Put(t.Context(), "cluster/object", strings.NewReader("data"))
	expect.Contains(t, fail.Hint(err), filepath.Join(root, "cluster")+" has the owner "+userName(os.Geteuid()))
}
