package metrics

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/status"
)

const inS3 = `{cluster="a",store="s3"} `

// captured lets the instance capture into s3. The log was read four minutes ago, and was 50 seconds old then.
func captured(c *status.Cluster) {
	c.Captures = []status.Capture{{Store: "s3", Complete: ago(time.Second)}}
	c.Stores[0].Log = status.Log{
		Read: ago(240 * time.Second), Period: status.Period{Since: ago(time.Hour), Until: ago(290 * time.Second)},
		Holes: []status.Period{{Since: ago(2 * time.Hour), Until: ago(time.Hour)}},
	}
}

func TestCapture(t *testing.T) {
	w := newWorld(t, healthy("a"))
	w.want("capture_behind")
	w.want("capture_loss_seconds")
	captured(w.of())
	w.want("capture_behind", inS3+"0")
	w.want("capture_loss_seconds", inS3+"1")
	w.want("capture_complete_timestamp_seconds", inS3+"1772366399")
	w.want("capture_since_timestamp_seconds", inS3+"1772362800")
	w.want("capture_holes", inS3+"1")
	w.want("capture_damaged", inS3+"0")

	w.of().Captures[0].Complete = ago(5 * time.Hour) // a backup is newer
	w.want("capture_behind", inS3+"1")
	w.want("capture_loss_seconds", inS3+"3600")
}

// The capture works, but no backup leads to its newest changes. It has also found damage that a listing does not show.
func TestCaptureIntoABrokenLog(t *testing.T) {
	w := newWorld(t, healthy("a"))
	captured(w.of())
	w.of().Stores[0].Log.Broken = true
	w.want("capture_loss_seconds", inS3+"290")
	w.of().Captures[0].Damage = "segment 9 is damaged"
	w.want("capture_damaged", inS3+"1")
}

// A passive instance does not take the age of its own read for a capture that is behind.
func TestCaptureOnAStandby(t *testing.T) {
	w := newWorld(t, healthy("a"))
	captured(w.of())
	w.of().Captures[0].Complete = time.Time{}
	w.want("capture_behind", inS3+"0")
	w.want("capture_loss_seconds", inS3+"290")

	s := &w.of().Stores[0]
	s.Log.Read = noon
	w.want("capture_behind", inS3+"1")
	s.Err = "access denied"
	w.want("capture_behind")

	s.Err, s.Log = "", status.Log{Read: noon} // nothing was captured
	w.want("capture_behind", inS3+"1")
	w.of().Since = ago(time.Minute)
	w.want("capture_behind", inS3+"0")
}

// The changes of a cluster that has lost its data are not what a restore brings back.
func TestCaptureAfterALoss(t *testing.T) {
	w := newWorld(t, healthy("a"))
	captured(w.of())
	w.of().Lost = &status.Lost{}
	w.want("capture_loss_seconds", inS3+"3600")
}
