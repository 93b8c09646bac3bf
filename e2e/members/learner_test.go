package members

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// The only endpoint is a learner on this host. The versions of etcd refuse a request with different codes.
func TestCommandsUseTheVotersOfALearner(t *testing.T) {
	t.Parallel()
	for _, version := range rounds.Of([]string{"35", "36", "37"}, []string{"37"}) {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			c, dir := e2etest.StartCluster(t, version, 1), t.TempDir()
			voter := c.Members[0]

			learner, err := c.NewMember("second")
			expect.NoError(t, err)
			_, err = c.Client.MemberAddAsLearner(t.Context(), []string{learner.PeerURL})
			expect.NoError(t, err)
			expect.NoError(t, c.Join(learner, voter.Name+"="+voter.PeerURL+",second="+learner.PeerURL))

			flags := e2etest.With(c.Flags()[1:], "--endpoints="+learner.ClientURL)
			wait.Until(t, "the learner has caught up", func(context.Context) error {
				stdout, stderr, _ := e2etest.Etcdha(t, e2etest.With(flags, "member", "status")...)
				return wait.That(strings.Contains(stdout, "second has caught up"), "%s%s", stdout, stderr)
			})

			for line, want := range map[string]string{
				"member list":                     voter.PeerURL,
				"member promote second --dry-run": "second",
				"member remove second --dry-run":  "second",
				"alarm list":                      "",
				"endpoint status --cluster":       voter.ClientURL,
				"snapshot save " + dir + "/s.db":  voter.ClientURL + "), a leader",

				// These commands are about the endpoint itself.
				"endpoint status": learner.ClientURL,
				"snapshot save --emergency " + dir + "/emergency.db": learner.ClientURL,
			} {
				stdout, stderr, code := e2etest.Etcdha(t, e2etest.With(flags, strings.Fields(line)...)...)
				if code != 0 || !strings.Contains(stdout, want) {
					t.Errorf("%s: exit %d, want 0 and %q:\n%s%s", line, code, want, stdout, stderr)
				}
			}

			// The default endpoint, which --user selects, has no scheme either.
			_, address, _ := strings.Cut(learner.ClientURL, "://")
			e2etest.MustEtcdha(t, e2etest.With(c.Flags()[1:], "--endpoints="+address, "--user=root:unused", "member", "list")...)

			_, stderr, _ := e2etest.Etcdha(t, e2etest.With(flags, "endpoint", "hashkv")...)
			expect.Contains(t, stderr, "the member is a learner")

			config := filepath.Join(dir, "config.yaml")
			expect.NoError(t, os.WriteFile(config, fmt.Appendf(nil, learnerYAML, t.TempDir(), learner.ClientURL, c.TLSKeys()), 0o600))
			e2etest.MustEtcdha(t, "daemon", "--once", "snapshot", "--config", config, "--leader-elect=false")

			// The certificates of the test expire soon, so status names each member that it has seen.
			stdout, _, _ := e2etest.Etcdha(t, "status", "--config", config)
			expect.Contains(t, stdout, "server of "+voter.Name)
		})
	}
}

const learnerYAML = `
stores: {s: {url: %q}}
clusters: [{name: default, endpoints: [%q], tls: %s, stores: [s], jobs: {snapshot: {schedule: "@every 1s", deadline: 1m}}}]
`
