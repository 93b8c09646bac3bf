package advice

import (
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestForCluster(t *testing.T) {
	for _, c := range []struct{ hint, want string }{
		{"to see why: etcdha member status", "to see why: etcdha member status --config /c --cluster b"},
		{"etcdha snapshot save && etcdha snapshot verify latest",
			"etcdha snapshot save --config /c --cluster b && etcdha snapshot verify --config /c --cluster b latest"},
		{"etcdha daemon --once verify-sample, as root", "etcdha daemon --once verify-sample --config /c --cluster b, as root"},
		{"etcdha compact && etcdha alarm disarm",
			"ETCDHA_CLUSTER=b etcdha compact --config /c && ETCDHA_CLUSTER=b etcdha alarm disarm --config /c"},
		{"etcdha init --add-store URL", "etcdha init --add-store URL --config /c --cluster b"},
		{"etcdha recover --at TIME", "etcdha recover --cluster b --at TIME"},
		{"etcdha daemon check\netcdha member guard", "etcdha daemon check --config /c\netcdha member guard"},
		{"etcdha snapshot list --cluster b/LINEAGE", "etcdha snapshot list --config /c --cluster b/LINEAGE"},
		{"etcdha audit\nor add --cluster NAME", "etcdha audit --config /c --cluster b\nor add --cluster NAME"},
		{"etcdha recovers it; run etcdha daemon without --once", "etcdha recovers it; run etcdha daemon without --once"},
	} {
		expect.Equal(t, c.hint, ForCluster(c.hint, "/c", "b", false), c.want)
	}
	expect.Equal(t, "a named file", ForCluster("etcdha recover", "/c", "b", true), "etcdha recover --config /c --cluster b")
	expect.Equal(t, "a path with a space", ForCluster("etcdha status", "/my file", "b", false), "etcdha status --config '/my file'")
}
