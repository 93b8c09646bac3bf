package restore_test

import (
	"errors"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/restore"
)

func TestOwnersByNameAndNumber(t *testing.T) {
	me := must.Get(user.Current())
	group := must.Get(user.LookupGroupId(me.Gid))
	uid, gid := must.Get(strconv.Atoi(me.Uid)), must.Get(strconv.Atoi(me.Gid))

	tests := []struct {
		owner string
		want  restore.Owner
	}{
		{me.Username, restore.Owner{UID: uid, GID: gid}},
		{me.Username + ":" + group.Name, restore.Owner{UID: uid, GID: gid}},
		{me.Username + ":12345", restore.Owner{UID: uid, GID: 12345}},
		{"12345:" + group.Name, restore.Owner{UID: 12345, GID: gid}},
		{"12345:23456", restore.Owner{UID: 12345, GID: 23456}},
		{"12345", restore.Owner{UID: 12345, GID: 12345}},
		{"0:0", restore.Owner{}},
	}
	for _, test := range tests {
		got, err := restore.ParseOwner(test.owner)
		if err != nil || *got != test.want {
			t.Errorf("%s: %+v, error %v, want %+v", test.owner, got, err, test.want)
		}
	}

	for owner, text := range map[string]string{
		"":                              "--owner: ",
		":":                             "--owner: ",
		"nobody-of-that-name":           "nobody-of-that-name",
		"12345:nobody-of-that-name":     `no group "nobody-of-that-name"`,
		me.Username + ":":               `no group ""`,
		"-1":                            "--owner: ", // means "unchanged" to chown
		"12345:-1":                      `no group "-1"`,
		"4294967295":                    "--owner: ", // the same as -1
		"1.5":                           "--owner: ",
		"12345:23456:34567":             `no group "23456:34567"`,
		"99999999999999999999":          "--owner: ",
		"nobody-of-that-name:" + me.Gid: "nobody-of-that-name",
	} {
		if got, err := restore.ParseOwner(owner); !errors.Is(err, fail.ErrUsage) || !strings.Contains(err.Error(), text) {
			t.Errorf("%q: %+v, error %v", owner, got, err)
		}
	}
}

// stranger is a user to whom only root can give files.
var stranger = restore.Owner{UID: 65534, GID: 65533}

// By default, root gives the restored files to the user who probably runs etcd.
func TestOwnerOfRestoredFiles(t *testing.T) {
	need.Root(t, "test")
	want := stranger
	tests := []struct {
		name, owned, dataDir, walDir string
		owner                        *restore.Owner
	}{
		{name: "the data directory's", owned: "data/", dataDir: "data"},
		{name: "the parent's", owned: "lib/", dataDir: "lib/etcd/data"},
		{name: "with the WAL elsewhere", owned: "data/", dataDir: "data", walDir: "disk/wal"},
		{name: "as told", owned: "other/", dataDir: "lib/data", walDir: "disk/wal", owner: &want},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			root := t.TempDir()
			makeTree(root, test.owned)
			must.Do(os.Chown(filepath.Join(root, test.owned), want.UID, want.GID))
			o := options(filepath.Join(root, test.dataDir), oneMember)
			o.Owner = test.owner
			if test.walDir != "" {
				o.WALDir = filepath.Join(root, test.walDir)
			}
			mustRestore(t, newSnapshot(t), o)
			restored := names(root)[1:]
			if len(restored) < 7 {
				t.Errorf("restored are %q", restored)
			}
			for _, name := range restored {
				if got := ownerOf(filepath.Join(root, name)); got != want {
					t.Errorf("%s belongs to %+v, want %+v", name, got, want)
				}
			}
		})
	}
}

// The data directory belongs to root, as the mount of a container does, so it does not show who runs etcd.
func TestOwnerInADirectoryOfRoot(t *testing.T) {
	need.Root(t, "test")
	service := restore.Owner{UID: 9900, GID: 9900}
	for name, test := range map[string]struct {
		oldData string
		want    restore.Owner
	}{
		"the old member's":           {"data/member/", stranger},
		"of data that was set aside": {"data/member.20261230T111956.569Z/", stranger},
		"the service's":              {"data/lost+found/", service},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			makeTree(root, test.oldData+"file")
			must.Do(os.Chown(filepath.Join(root, test.oldData), stranger.UID, stranger.GID))

			o := options(filepath.Join(root, "data"), oneMember)
			o.ServiceOwner = &service
			o.SetAside = "old"
			mustRestore(t, newSnapshot(t), o)

			if got := ownerOf(filepath.Join(root, "data/member/snap/db")); got != test.want {
				t.Errorf("the db belongs to %+v, want %+v", got, test.want)
			}
		})
	}
}

// A new disk belongs to root. With an owner, the data directory itself is given away too, also behind a symbolic link: etcd
// creates a file in it. What else is in it stays as it is.
func TestOwnerOfAnExistingDataDirectory(t *testing.T) {
	own := restore.Owner{UID: os.Getuid(), GID: os.Getgid()}
	stranger := stranger
	if own.UID != 0 { // only root can give files away
		stranger = own
	}
	root := t.TempDir()
	makeTree(root, "disk/lost+found/")
	link := filepath.Join(root, "etcd")
	must.Do(os.Symlink("disk", link))
	o := options(link, oneMember)
	o.Owner = &stranger
	mustRestore(t, newSnapshot(t), o)
	for name, want := range map[string]restore.Owner{
		"disk":            stranger,
		"disk/member":     stranger,
		"disk/lost+found": own,
		"etcd":            own,
		".":               own,
	} {
		if got := ownerOf(filepath.Join(root, name)); got != want {
			t.Errorf("%s belongs to %+v, want %+v", name, got, want)
		}
	}
}

func ownerOf(path string) restore.Owner {
	st := must.Get(os.Lstat(path)).Sys().(*syscall.Stat_t)
	return restore.Owner{UID: int(st.Uid), GID: int(st.Gid)}
}
