package recovery

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestALossBeginsWithItsTime(t *testing.T) {
	now := time.Date(2027, 1, 9, 1, 0, 0, 0, time.FixedZone("", 2*60*60)) // still January 8 in UTC
	today := time.Date(2027, 1, 8, 13, 51, 17, 999e6, time.UTC)

	for _, c := range []struct {
		at             time.Time
		loss, rollback string
	}{
		{today, "writes after 13:51:17 UTC (revision 1986) may be lost",
			"writes up to 13:51:17 UTC are kept, and writes after revision 1986 are undone"},
		{today.AddDate(0, 0, -1), "writes after 2027-01-07 13:51:17 UTC (revision 1986) may be lost",
			"writes up to 2027-01-07 13:51:17 UTC are kept, and writes after revision 1986 are undone"},
		{unknownTime, "writes after revision 1986 (time unknown) may be lost", "writes after revision 1986 are undone"},
	} {
		m := Moment{1986, c.at}
		expect.Equal(t, "loss", m.DescribeLoss(now), c.loss)
		expect.Equal(t, "rollback", m.DescribeRollback(now), c.rollback)
	}
}
