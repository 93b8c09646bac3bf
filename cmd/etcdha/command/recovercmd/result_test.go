package recovercmd

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore/recovery"
)

func TestResultHasTheWorkThatIsLeft(t *testing.T) {
	var r result
	var screen strings.Builder
	c := new(cmdline.Call)
	c.Stdout = &screen
	r.reportEndpoint(c, recovery.Endpoint{State: recovery.EndpointDown, Address: "api:6443", Reason: "refused"})
	r.addTask("No service.\nRun here", "etcdha init")
	printLeft(c, r.Tasks, []string{"cp1:/var/lib/etcd/member.1"}, false)
	printed, err := json.Marshal(r)
	expect.NoError(t, err)
	expect.Contains(t, screen.String(), "Left to do:\n\n1. No service.\n   Run here:\nnext  etcdha init\n\n2. The old data", "cp1:/var")
	expect.Contains(t, string(printed), `"endpoint":{"address":"api:6443","serves":false,`, "refused",
		`"tasks":[{"text":"No service.\nRun here","command":"etcdha init"}]`)
}

func TestOldDataWaitsForABackupOnlyIfNoneWasTaken(t *testing.T) {
	for hasSaved, want := range map[bool]string{false: "once you have a new backup", true: "A new backup was taken"} {
		var screen strings.Builder
		c := new(cmdline.Call)
		c.Stdout = &screen
		printLeft(c, nil, []string{"cp1:/var/lib/etcd/member.1"}, hasSaved)
		expect.Contains(t, screen.String(), want)
	}
}
