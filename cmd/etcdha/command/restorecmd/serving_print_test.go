package restorecmd

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// rejoinAdvice returns what a restore advises for the member m3, which is down.
func rejoinAdvice(t *testing.T, cluster string) string {
	t.Helper()
	c := membershiptest.New(t, cluster)
	seen, err := membership.Observe(t.Context(), c, membership.ObserveOptions{Endpoints: c.Endpoints(), Now: c.Now, Sleep: c.Sleep})
	expect.NoError(t, err)
	m3, err := seen.Named("m3")
	expect.NoError(t, err)

	var out strings.Builder
	o := &restoreOptions{own: &etcdflags.Setup{}}
	o.printRejoin(&out, &cmdline.Call{}, servingCluster{memberDown, seen, m3})
	return strings.TrimSpace(out.String())
}

func TestTheOnlyMemberThatIsDownIsRebuiltAtOnce(t *testing.T) {
	got := rejoinAdvice(t, "m1 leader\nm2\nm3 stopped")

	expect.Equal(t, "first command", strings.Fields(got)[0], "mv")
	expect.Contains(t, got, "etcdha member replace m3 m3")
}

func TestNoDataIsSetAsideBeforeAnotherFailedVoterIsHandled(t *testing.T) {
	got := rejoinAdvice(t, "m1 leader\nm2\nm3 stopped\nm4\nm5 stopped")

	before, _, _ := strings.Cut(got, "mv ")
	expect.Contains(t, before, "first: start m5")
}
