package installer

import (
	"strings"
	"testing"
)

func TestRemediesNameNoRefusedCommand(t *testing.T) {
	for _, code := range []string{"quorum-lost", "quorum-at-limit", "member-down"} {
		if got := (*Installer)(nil).Commands().Remedy(code, Recover); got.Text != Recover.Text {
			t.Errorf("%s without an installer: %s", code, got)
		}
		for _, row := range Table {
			i := row("", "")
			if !i.RunsEtcd {
				continue
			}
			if got := i.Commands().Remedy(code, Recover).Text; strings.Contains(got, "etcdha recover") || !strings.Contains(got, i.Name) {
				t.Errorf("%s with %s: %s", code, i.Name, got)
			}
		}
	}
}
