package page

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// plot is a chart of one property of the backups over time. Its vertical axis starts at zero.
type plot struct {
	Name   string
	Now    string
	Line   string // points of an SVG polyline, in thousandths of the chart's size
	Area   string // points of the polygon between Line and the time axis
	Points []point
	Scale  []string // labels of the vertical axis, from top to bottom
	Ticks  []tick
	Words  string // description for screen readers
}

type point struct {
	X, Y  percent
	Title string
}

type sample struct {
	at    time.Time
	value float64
}

// minWidth is the percentage of the time axis that the backups must span for a plot to be shown.
const minWidth = 5

// plots returns one plot for the db size and one for the snapshot duration. It omits emergency backups, because they
// come from unhealthy members.
func plots(rows []backupRow, a axis) []plot {
	var sizes, times []sample
	for _, r := range slices.Backward(rows) { // the oldest first
		if r.Emergency || !a.has(r.Started.t) {
			continue
		}
		sizes = append(sizes, sample{r.Started.t, float64(r.DBSize)})
		times = append(times, sample{r.Started.t, r.Finished.Sub(r.Started.t).Seconds()})
	}

	if len(sizes) == 0 || a.x(sizes[len(sizes)-1].at)-a.x(sizes[0].at) < minWidth {
		return nil
	}

	bytesLabel := func(v float64) string { return size(int64(v)) }
	secondsLabel := func(v float64) string { return formatDuration(time.Duration(v * float64(time.Second))) }
	return []plot{
		newPlot("Size of the db", sizes, a, binaryScale, bytesLabel),
		newPlot("Time a snapshot takes", times, a, decimalScale, secondsLabel),
	}
}

func newPlot(name string, samples []sample, a axis, scale func(float64) float64, words func(float64) string) plot {
	p := plot{Name: name, Ticks: a.ticks()}

	least := samples[0].value
	most := samples[0].value
	for _, s := range samples {
		least = min(least, s.value)
		most = max(most, s.value)
	}
	top := scale(most)
	p.Scale = []string{words(top), words(top / 2), "0"}

	var line []string
	for _, s := range samples {
		x := a.x(s.at)
		y := percent(100 - 100*s.value/top)
		line = append(line, fmt.Sprintf("%.0f,%.0f", float64(x)*10, float64(y)*10))
		p.Points = append(p.Points, point{x, y, fmt.Sprintf("%s, %s UTC", words(s.value), moment{t: s.at}.Date())})
	}

	last := samples[len(samples)-1]
	p.Line = strings.Join(line, " ")
	p.Area = fmt.Sprintf("%.0f,1000 %s %.0f,1000", float64(a.x(samples[0].at))*10, p.Line, float64(a.x(last.at))*10)
	p.Now = words(last.value)
	p.Words = fmt.Sprintf("%s: %s most recently, ranging from %s to %s", name, words(last.value), words(least), words(most))
	return p
}

// decimalScale rounds v up to a round number for the top of an axis.
func decimalScale(v float64) float64 {
	if v <= 0 {
		return 1
	}

	unit := math.Pow(10, math.Floor(math.Log10(v)))
	for _, n := range []float64{1, 2, 4, 6, 8} {
		if v <= n*unit {
			return n * unit
		}
	}
	return 10 * unit
}

// binaryScale rounds a size in bytes up to a round number in a binary unit, such as MiB.
func binaryScale(v float64) float64 {
	unit := 1.0
	for v >= 1024*unit {
		unit *= 1024
	}
	return min(decimalScale(v/unit), 1024) * unit
}
