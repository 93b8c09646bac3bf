package host

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
)

func TestARecordKeepsRemovedMembersUntilTheirHostsJoinAgain(t *testing.T) {
	file := filepath.Join(t.TempDir(), "members.json")
	expect.NoError(t, os.WriteFile(file, []byte(`{"members": [`), 0o600))
	listed := func(name rune) membership.Listed {
		return membership.Listed{Name: string(name), PeerURLs: []string{"https://" + string(name) + ":2380"}}
	}

	for _, change := range []struct {
		members string
		leaving rune
		removed string
	}{{"abc", 'c', ""}, {"ab", 'c', "c"}, {"ab", 'c', "c"}, {"ad", 'b', "bc"}, {"ac", 'd', "db"}} {
		o := new(membership.Observation)
		for _, name := range change.members {
			o.Members = append(o.Members, membership.Member{Listed: listed(name)})
		}
		expect.NoError(t, WriteMemberRecord(file, NewMemberRecord(o, listed(change.leaving))))

		removed := ""
		for _, m := range ReadMemberRecord(file).Removed {
			removed += m.Name
		}
		if removed != change.removed {
			t.Errorf("with the members %s, the removed ones are %q, want %q", change.members, removed, change.removed)
		}
	}
}
