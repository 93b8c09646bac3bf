package membership_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
)

// With authentication, an error names the missing permission.
func TestAuthentication(t *testing.T) {
	t.Parallel()
	c, root := startCluster(t, 1, 0)
	at := c.Members[0].ClientURL
	etcd := dial(t, c.Config(), at)
	for _, do := range []func() error{
		func() error { _, err := etcd.UserAdd(t.Context(), "root", "hunter2"); return err },
		func() error { _, err := etcd.UserGrantRole(t.Context(), "root", "root"); return err },
		func() error { _, err := etcd.UserAdd(t.Context(), "reader", "hunter3"); return err },
		func() error { _, err := etcd.AuthEnable(t.Context()); return err },
	} {
		if err := do(); err != nil {
			t.Fatal(err)
		}
	}

	config := c.Config()
	config.User, config.Password = "reader", "hunter3"
	reader := connect(t, config)

	_, lockErr := reader.Lock(t.Context(), []string{at}, "reader")
	_, hashErr := reader.Hash(t.Context(), at, 0)
	promote := membership.Step{Step: quorum.Step{Kind: quorum.Promote, ID: 1}}
	for want, err := range map[string]error{
		"etcdctl role grant-permission ROLE readwrite etcdha/": lockErr,
		"computing a hash requires etcd's root role":           hashErr,
		"membership changes require etcd's root role":          reader.Change(t.Context(), at, promote),
		"defragmentation requires etcd's root role":            reader.Defragment(t.Context(), at),
		"disarming an alarm requires etcd's root role": reader.Disarm(t.Context(), at,
			membership.Alarm{MemberID: 1, Type: membership.NoSpace}),
	} {
		if !strings.Contains(fail.Hint(err).Text, want) {
			t.Errorf("got the error %v with the hint %q, want the hint %q", err, fail.Hint(err), want)
		}
		expect.Omits(t, err, "hunter") // the password
	}

	if got := seen(look(t, reader, at)); got != "m1 leader able" {
		t.Errorf("the reader sees %s", got)
	}
	// The client certificate has the name root.
	lock := acquire(t, func() (membership.Lock, error) { return root.Lock(t.Context(), []string{at}, "root") })
	if err := lock.Release(t.Context()); err != nil {
		t.Error(err)
	}
	observeLearner(t, c, root, config)
}

// observeLearner adds a member and promotes it. A learner accepts no login with a password, so it is observed with a login at a
// voter, also after it has restarted.
func observeLearner(t *testing.T, c *throwaway.Cluster, root *membership.EtcdClient, config etcdclient.Config) {
	t.Helper()
	voter := c.Members[0]
	m, err := c.NewMember("m2")
	if err != nil {
		t.Fatal(err)
	}
	add := membership.Step{Step: quorum.Step{Kind: quorum.AddLearner}, PeerURLs: []string{m.PeerURL}}
	if err := root.Change(t.Context(), voter.ClientURL, add); err != nil {
		t.Fatal(err)
	}
	if root.Listens(t.Context(), m.PeerURL) {
		t.Error("somebody listens before the member has started")
	}
	if err := c.Join(m, voter.Name+"="+voter.PeerURL+","+m.Name+"="+m.PeerURL); err != nil {
		t.Fatal(err)
	}
	reader := connect(t, config)
	sees := func(want string) {
		t.Helper()
		wait.Until(t, want, func(context.Context) error {
			got := seen(look(t, reader, voter.ClientURL))
			return wait.That(slices.Contains(strings.Split(got, ", "), want), "%s", got)
		})
	}
	sees("m2 learner able")
	if !root.Listens(t.Context(), m.PeerURL) { // the same client tries again
		t.Error("nobody listens after the member has started")
	}

	startTime := func() (at time.Time) { // a busy member does not always send its metrics in time
		wait.Until(t, "the start time", func(ctx context.Context) error {
			at = reader.StartTime(ctx, m.ClientURL)
			return wait.That(!at.IsZero(), "it is not known")
		})
		return at
	}
	began := startTime()
	c.KillMember(m)
	if err := c.StartMember(m); err != nil {
		t.Fatal(err)
	}
	sees("m2 learner able")
	if again := startTime(); !again.After(began) {
		t.Errorf("it was started at %s, and again at %s", began, again)
	}
	config.Endpoints = []string{m.ClientURL}
	if _, err := connect(t, config).Status(t.Context(), m.ClientURL); !strings.Contains(fail.Hint(err).Text, "add the endpoint of a voter") {
		t.Errorf("the learner alone: %v (hint: %s)", err, fail.Hint(err))
	}

	var id quorum.ID
	for _, member := range look(t, reader, voter.ClientURL).Members {
		if member.Name == m.Name {
			id = member.ID
		}
	}
	if err := root.Change(t.Context(), voter.ClientURL, membership.Step{Step: quorum.Step{Kind: quorum.Promote, ID: id}}); err != nil {
		t.Fatal(err)
	}
	sees("m2 able")
	wait.Until(t, "the new voter lists the members", func(context.Context) error { // with a login of its own
		_, err := reader.Members(t.Context(), m.ClientURL, true)
		return err
	})
}
