package status_test

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

func TestLostDataLeadToTheRecoveryOfTheInstaller(t *testing.T) {
	for own, want := range map[string]string{"": "etcdha recover\n", "use talosctl": ", use talosctl\n"} {
		c := statustest.In("data lost", "production")
		c.Remedies.Recover = advice.Prose(own)
		if got := status.Judge(c, statustest.Now).Reasons[0].Hint; !strings.Contains(got.Text, want) {
			t.Errorf("the hint is %q, want %q in it", got, want)
		}
	}
}
