package members

import (
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// A script can put "member what-if --lose NAME &&" before a reboot.
func TestWhatIfFailsIfQuorumWouldBeLost(t *testing.T) {
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	name := c.Members[0].Name
	whatIf := e2etest.With([]string{"member", "what-if", "--lose", name}, c.Flags()...)

	for format, want := range map[string]string{"simple": "quorum is lost", "json": `"tolerates":-1`} {
		stdout, stderr, code := e2etest.Etcdha(t, e2etest.With(whatIf, "-w", format)...)

		e2etest.ExpectExit(t, code, 13, stderr)
		expect.Contains(t, stdout, want)
		expect.Contains(t, stderr, "quorum would be lost without "+name)
	}

	expect.Contains(t, e2etest.MustEtcdha(t, e2etest.With(whatIf, "--add", "second,third")...), "can lose none")
}
