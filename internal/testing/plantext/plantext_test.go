package plantext

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestLosses(t *testing.T) {
	at := func(day, hour, minute int) time.Time { return time.Date(2027, 1, day, hour, minute, 0, 0, time.UTC) }
	got, err := Losses(`Writes after 00:01:00 UTC (revision 1) may be lost.
Writes after 23:59:00 UTC (revision 2) may be lost.
Writes after 2027-01-02 13:51:00 UTC (revision 3) may be lost.
Writes after revision 4 (time unknown) may be lost.`, at(9, 0, 5))

	expect.NoError(t, err)
	expect.Equal(t, "losses", got, []Loss{{1, at(9, 0, 1)}, {2, at(8, 23, 59)}, {3, at(2, 13, 51)}, {4, time.Time{}}})
}
