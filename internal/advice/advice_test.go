package advice

import "testing"

func TestLines(t *testing.T) {
	urls := []string{"https://192.0.2.3:2380"}
	for _, c := range []struct{ got, want string }{
		{Nodes.ReplaceLost("cp3"), "replace cp3 HOST --ssh --control-plane --gone=cp3"},
		{Hosts.ReplaceLost("cp3"), "replace cp3 HOST --ssh --gone=cp3"},
		{ByHand.ReplaceLost("cp3"), "replace cp3 NEW --peer-urls=URL"},
		{Nodes.Rebuild("cp3", urls), "replace cp3 cp3 --ssh --peer-urls=https://192.0.2.3:2380"},
		{Hosts.RemoveLost("a; b"), "remove 'a; b' --ssh --gone='a; b'"},
	} {
		if c.got != "etcdha member "+c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}
