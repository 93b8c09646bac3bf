package hostfiles

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot"
)

func TestOwnersAreFoundByName(t *testing.T) {
	kept, err := snapshot.ReadFiles("/etc/passwd")
	expect.NoError(t, err)
	files, err := kept.All()
	expect.NoError(t, err)
	f, dir := files[0], files[0].Directories["/etc"]

	for _, c := range []struct {
		user, group string
		uid, gid    int
		warns       bool
	}{
		{f.User, f.Group, f.UID, f.GID, false},
		{dir.User, dir.Group, dir.UID, dir.GID, false},
		{"", "", 4001, 4002, false},
		{"no-such-user", "", 0, 4002, true},
		{"", "no-such-group", 4001, 0, true},
	} {
		var log strings.Builder
		p := placer{log: slog.New(slog.NewTextHandler(&log, nil))}
		uid, gid := p.owner("/key", snapshot.HostDirectory{UID: 4001, GID: 4002, User: c.user, Group: c.group})

		what := fmt.Sprintf("user %q, group %q: ", c.user, c.group)
		expect.Equal(t, what+"uid", uid, c.uid)
		expect.Equal(t, what+"gid", gid, c.gid)
		expect.Equal(t, what+"advice to chown in the log "+log.String(), strings.Contains(log.String(), "chown "), c.warns)
	}
}
