package host

import (
	"slices"
	"testing"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

func TestClientURLsOfAStoredMember(t *testing.T) {
	for want, m := range map[string]dbfile.Member{
		"https://cp2:2381":           {PeerURLs: []string{"https://192.0.2.2:2380"}, ClientURLs: []string{"https://cp2:2381"}},
		"https://[2001:db8::3]:2379": {PeerURLs: []string{"https://[2001:db8::3]:2380"}}, // as etcd 3.5.10 writes it
	} {
		if got := clientURLs(m, "https://127.0.0.1:2379"); !slices.Equal(got, []string{want}) {
			t.Errorf("got %q, want %s", got, want)
		}
	}
}
