package membership_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// Whatever is wrong with the pods of a StatefulSet, no remedy needs a host. A member that is down leads to their page.
func TestRemediesForPods(t *testing.T) {
	needsHost := regexp.MustCompile(`--ssh|etcdha recover|etcdha host|member join`)
	states := []string{"", "stopped", "cut", "lagging", "corrupt", "nospace", "never-started", "learner", "version=3.5.9"}

	for _, second := range states {
		for _, third := range states {
			var description string
			for i, state := range []string{"", second, third} {
				description += fmt.Sprintf("etcd-%d peer=http://etcd-%[1]d.etcd.shop.svc.cluster.local:2380 %s\n", i, state)
			}

			c := membershiptest.New(t, description)
			o, err := membership.Observe(t.Context(), c, lookAt(c))
			if err != nil {
				t.Fatal(err)
			}

			var remedies string
			for _, f := range membership.Findings(o.WithCommands(installer.Commands{})) {
				remedies += f.Remedy.Text + "\n"
			}
			if line := needsHost.FindString(remedies); line != "" {
				t.Errorf("%q and %q: a remedy has %s:\n%s", second, third, line, remedies)
			}
			if third == "stopped" && !strings.Contains(remedies, "docs/statefulset.md") {
				t.Errorf("%q and %q: no remedy leads to the page:\n%s", second, third, remedies)
			}
		}
	}
}
