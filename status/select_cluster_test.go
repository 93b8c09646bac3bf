package status

import (
	"testing"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestForCluster(t *testing.T) {
	for command, want := range map[advice.Command]string{
		"etcdha member status": "etcdha member status --config /c --cluster b",
		"etcdha snapshot save && etcdha snapshot verify latest": "etcdha snapshot save --config /c --cluster b && " +
			"etcdha snapshot verify --config /c --cluster b latest",
		"etcdha compact && etcdha alarm disarm": "ETCDHA_CLUSTER=b etcdha compact --config /c && " +
			"ETCDHA_CLUSTER=b etcdha alarm disarm --config /c",
		"etcdha daemon --once verify-sample":       "etcdha daemon --once verify-sample --config /c --cluster b",
		"etcdha init --add-store URL":              "etcdha init --add-store URL --config /c --cluster b",
		"etcdha recover --at TIME":                 "etcdha recover --cluster b --at TIME",
		"etcdha daemon check\netcdha member guard": "etcdha daemon check --config /c\netcdha member guard",
		"etcdha snapshot list --cluster b/LINEAGE": "etcdha snapshot list --config /c --cluster b/LINEAGE",
		"sudo etcdha status >log # etcdha audit":   "sudo etcdha status --config /c >log # etcdha audit",
		"journalctl -u etcdha":                     "journalctl -u etcdha",
	} {
		expect.Equal(t, string(command), ForCluster(command.Hint(), "/c", "b", false), advice.Command(want).Hint())
	}

	named := ForCluster(advice.Command("etcdha recover").Hint(), "/c", "b", true)
	expect.Equal(t, "a named file", named.Text, "etcdha recover --config /c --cluster b")
	spaced := ForCluster(advice.Command("etcdha status").Hint(), "/my file", "b", false)
	expect.Equal(t, "a path with a space", spaced.Text, "etcdha status --config '/my file'")
}

func TestProseDoesNotChangeACommand(t *testing.T) {
	hint := advice.Hintf("etcdha status has failed; run %s or add --cluster NAME", advice.Command("etcdha audit"))
	want := "etcdha status has failed; run etcdha audit --config /c --cluster b or add --cluster NAME"
	expect.Equal(t, "hint", ForCluster(hint, "/c", "b", false).Text, want)
}
