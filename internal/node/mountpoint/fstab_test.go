package mountpoint

import (
	"path/filepath"
	"slices"
	"testing"
)

var fstabs = map[string][]string{
	"nas:/a /mnt/a nfs noauto 0 0\n\n\t//nas/b\t/mnt/b\tcifs": {"/mnt/a", "/mnt/b"},
	"\ufeff#nas:/a /mnt/a nfs\r\nnas:/b /mnt/b\r\n":           {"/mnt/b"},
	`nas:/a /mnt/my\040n\303\244s\134\9 nfs`:                  {`/mnt/my näs\\9`},
	"sshfs#nas: /mnt/a fuse":                                  {"/mnt/a"},
	"/swap/file /swap swap sw\n/dev/sdb none swap sw":         nil,
	"/var/tmp /var/tmp/ none bind,noexec":                     nil,
	"  # /mnt/a is gone\nword\n":                              nil,
}

func TestParseFstab(t *testing.T) {
	for content, want := range fstabs {
		if got := parseFstab([]byte(content)); !slices.Equal(got, want) {
			t.Errorf("%q has the mount points %q, want %q", content, got, want)
		}
	}
}

func FuzzParseFstab(f *testing.F) {
	for content := range fstabs {
		f.Add([]byte(content))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, point := range parseFstab(data) {
			if !filepath.IsAbs(point) {
				t.Errorf("%q is not absolute", point)
			}
		}
	})
}
