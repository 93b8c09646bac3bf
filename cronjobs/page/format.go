package page

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/etcdha/etcdha/status"
)

// moment is a time, shown relative to now.
type moment struct{ t, now time.Time }

func (m moment) IsZero() bool { return m.t.IsZero() }

// ISO returns the time for the datetime attribute.
func (m moment) ISO() string { return m.t.UTC().Format(time.RFC3339) }

func (m moment) Date() string { return status.Date(m.t) }

func (m moment) Clock() string { return m.t.UTC().Format("15:04:05") }

// Words returns how far the time is from now, such as "2 hours ago".
func (m moment) Words() string { return status.Relative(m.t, m.now) }

// Age returns how far the time is from now, without a direction.
func (m moment) Age() string { return status.Age(m.t.Sub(m.now).Abs()) }

func size(bytes int64) string { return humanize.IBytes(uint64(max(bytes, 0))) }

// formatDuration formats a duration with two significant digits.
func formatDuration(d time.Duration) string {
	switch {
	case d < 10*time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case d < 2*time.Minute:
		return fmt.Sprintf("%.0f s", d.Seconds())
	}
	return status.Age(d)
}

// percent is a length or a position in an SVG image, relative to the image's size.
type percent float64

func (p percent) String() string { return fmt.Sprintf("%.2f%%", float64(p)) }
