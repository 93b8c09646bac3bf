package provision

import (
	"cmp"
	"fmt"
	"os"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestOnlyAGroupOfEtcdIsCopied(t *testing.T) {
	dir, gid := t.TempDir(), cmp.Or(os.Getegid(), 4) // root can choose any group
	expect.NoError(t, os.Chown(dir, -1, gid))

	for group, want := range map[int]bool{gid: true, gid + 1: false} {
		entries := account{uid: 2379, gids: []string{fmt.Sprint(group)}}.entriesOf([]string{dir})
		if got := entries[len(entries)-1].IsOfGroup; got != want {
			t.Errorf("a directory of the group %d, and an etcd in the group %d: IsOfGroup is %t", gid, group, got)
		}
	}
}
