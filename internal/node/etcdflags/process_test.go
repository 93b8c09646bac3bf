package etcdflags

import (
	"os"
	"strconv"
	"testing"
)

func TestOnlyProcessesOfTrustedUsersAreUsed(t *testing.T) {
	t.Setenv("SUDO_UID", "4001")

	for uid, want := range map[string]bool{
		"0": true, strconv.Itoa(os.Geteuid()): true, "4001": true, "4002": true,
		"4003": false, "": false,
	} {
		if got := isTrustedUser(uid, "4002"); got != want {
			t.Errorf("user %q: got %t, want %t", uid, got, want)
		}
	}
}
