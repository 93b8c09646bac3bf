package status_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

func TestOnlyTwoVotersMustGrowBeforeAPodIsGuarded(t *testing.T) {
	for voters := 1; voters <= 5; voters++ {
		c := statustest.In("healthy", "production")
		c.Members = statustest.Members(voters)
		c.Unguarded = []string{c.Members[0].ID}

		var hints string
		for _, reason := range status.Judge(c, statustest.Now).Reasons {
			hints += reason.Hint.Text
		}

		expect.Contains(t, hints, "etcdha member guard")
		expect.Equal(t, fmt.Sprint(voters, " voters: must grow"), strings.Contains(hints, "add a third voter first"), voters == 2)
	}
}
