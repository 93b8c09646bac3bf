package host

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/node/staticpod"
)

func TestPodsThatMountARenewedFile(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := errors.Join(
		os.Mkdir("ssl", 0o700), os.Mkdir("ss", 0o700), os.WriteFile("ssl/renewed", nil, 0o600), os.WriteFile("ssl/ca", nil, 0o600),
		os.Symlink("ssl", "pki"), os.Symlink("pki/renewed", "soft"), os.Link("ssl/renewed", "hard"),
	); err != nil {
		t.Fatal(err)
	}

	for source, want := range map[string]bool{
		"pki/renewed": true, "ssl/renewed": true, "ssl": true, "pki": true, "": true, "soft": true, "hard": true,
		"ssl/ca": false, "ss": false, "missing": false,
	} {
		pod := &staticpod.Pod{Containers: []staticpod.Container{{}, {Mounts: staticpod.Mounts{"/in": dir + "/" + source}}}}
		if got := mountsAny(pod, []string{dir + "/missing", dir + "/pki/renewed"}); got != want {
			t.Errorf("a mount of %q: got %t", source, got)
		}
	}

	if !slices.Contains(renewedFiles(), "/etc/kubernetes/super-admin.conf") {
		t.Error("kube-vip mounts super-admin.conf on the first node")
	}
}
