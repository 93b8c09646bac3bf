package filesearch

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestUsersCannotChooseFilesOfRoot(t *testing.T) {
	root := t.TempDir()
	for name, content := range map[string]string{
		"user-config": "/private /user-key /user-link /user-large /last", "user-key": "", "user-large": strings.Repeat("\n", userLimit/2),
		"shared": "/private", "commented": " # /private", "private": "", "last": strings.Repeat("\n", maxFound-100),
	} {
		expect.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(content), 0o600))
	}
	expect.NoError(t, os.Chmod(root+"/shared", 0o666))
	for name, target := range map[string]string{"user-link": "private", "link": root + "/user-link", "user-dir": ".", "user-own": "user-key"} {
		expect.NoError(t, os.Symlink(target, filepath.Join(root, name)))
	}

	byName := func(info fs.FileInfo) int { // only root could change owners
		if private, _ := os.Stat(root + "/private"); os.SameFile(info, private) {
			return 0
		}
		return strings.Count(info.Name(), "user-")
	}

	args := "--kube-apiserver-arg=audit-policy-file=/link /user-config /user-dir/private /user-own /shared /commented /last"
	files, omitted := ofInstaller(root, &installer.Installer{Server: installer.Server{Args: strings.Fields(args)}},
		&userPolicy{ownerOf: byName})

	if got, want := strings.Join(files, " "), "/user-config /user-key /user-large /user-own /shared /commented /last"; got != want {
		t.Errorf("kept %s, want %s", got, want)
	}
	expect.Contains(t, strings.Join(omitted, "\n"),
		"/private: referenced by user-config", "/private: referenced by shared", "/link: behind a symlink")
}
