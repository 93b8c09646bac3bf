// Package drawing draws the topology of a control plane as an SVG picture for documents.
//
// The picture is a pure function of the topology. It has its own background, light or dark according to the reader's
// setting, so it is readable on any page. It needs no fonts, scripts or other files. Names from the cluster are escaped,
// so they cannot inject markup.
package drawing

import (
	"bytes"
	_ "embed"
	"encoding/xml"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/internal/text"
)

// style is the style sheet of the picture. In both the light and the dark theme, all text has a contrast ratio of at least 4.5.
//
//go:embed style.css
var style string

// Sizes in pixels.
const (
	margin = 24
	gap    = 16 // space between groups, and between cards

	frontWidth, frontHeight = 360, 46 // size of the box for the shared API address
)

// SVG draws a topology.
func SVG(t *audit.Topology) []byte {
	p := &picture{topology: t, rows: arrange(t)}
	p.width = 2*margin + frontWidth
	for _, row := range p.rows {
		p.width = max(p.width, 2*margin+row.width())
	}

	y := p.drawEndpoint(margin)
	for _, row := range p.rows {
		y = p.drawRow(row, y)
	}
	height := p.drawLegend(y)

	var out bytes.Buffer
	fmt.Fprintf(&out, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%d" height="%d" role="img">`+"\n",
		p.width, height, p.width, height)
	fmt.Fprintf(&out, "<title>%s</title>\n<style>\n%s</style>\n", escaped("Control plane: "+t.Summary), style)
	fmt.Fprintf(&out, `<rect class="page" x="0.5" y="0.5" width="%d" height="%d" rx="12"/>`+"\n", p.width-1, height-1)
	out.Write(p.body.Bytes())
	out.WriteString("</svg>\n")
	return out.Bytes()
}

type picture struct {
	topology *audit.Topology
	rows     []row
	width    int
	body     bytes.Buffer

	// trunk is where the wire from the shared API address to the next row starts. It is zero if there is no shared address.
	trunk point
}

type point struct{ x, y int }

func (p *picture) add(format string, args ...any) { fmt.Fprintf(&p.body, format+"\n", args...) }

// drawText draws a line of text. Text with more than maxLen characters is shortened, and a tooltip shows it in full.
func (p *picture) drawText(x, y int, class, line string, maxLen int) {
	shown := text.Fit(line, maxLen)
	full := ""
	if shown != text.Line(line) {
		full = "<title>" + escaped(line) + "</title>"
	}
	p.add(`<text x="%d" y="%d" class="%s">%s%s</text>`, x, y, class, full, escaped(shown))
}

func escaped(s string) string {
	var b strings.Builder
	_ = xml.EscapeText(&b, []byte(text.Line(s))) // a builder cannot fail
	return b.String()
}

// drawEndpoint draws the shared API address, and returns the y coordinate of the first row of hosts.
func (p *picture) drawEndpoint(y int) int {
	class := "unknown"
	title := "no shared API address found"
	note := "clients may depend on one apiserver"
	if e := p.topology.Endpoint; e != nil {
		class = string(e.State)
		title = e.Address
		note = e.Note()
		if e.Host != "" {
			class = string(audit.Degraded)
		}
		p.trunk = point{p.width / 2, y + frontHeight}
	}

	x := (p.width - frontWidth) / 2
	p.add(`<rect class="front %s" x="%d" y="%d" width="%d" height="%d" rx="%d"/>`, class, x, y, frontWidth, frontHeight, frontHeight/2)
	p.drawText(p.width/2, y+20, "name middle", title, 38)
	p.drawText(p.width/2, y+36, "soft middle "+class, note, 52)
	return y + frontHeight + gap
}

// drawRow draws groups side by side, and returns the y coordinate of the next row.
func (p *picture) drawRow(r row, y int) int {
	const drop = 14 // distance from the horizontal wire down to the groups
	top := y + drop
	x := margin
	if len(p.rows) == 1 {
		x = (p.width - r.width()) / 2
	}

	var wires []wire
	for _, g := range r {
		p.drawGroup(g, x, top, r.height())
		for i, c := range g.cards {
			if c.server != nil {
				wires = append(wires, wire{x + padding + i*column + cardWidth/2, c.server.Behind})
			}
		}
		x += g.width() + gap
	}

	p.connect(wires, y, top+groupHead)
	return top + r.height() + gap
}

// wire is a line that connects the shared API address to an apiserver.
type wire struct {
	x         int
	responded bool // true if the apiserver responded at the shared API address
}

// connect draws a horizontal wire at y, and vertical wires from there down to the cards at cardTop. Rows after the
// first are connected along the left edge of the picture.
func (p *picture) connect(wires []wire, y, cardTop int) {
	if p.trunk == (point{}) || len(wires) == 0 {
		return
	}

	from := p.trunk.x
	if p.trunk.y > margin+frontHeight {
		from = margin / 2
	}

	left, right := min(from, wires[0].x), max(from, wires[len(wires)-1].x)
	p.add(`<path class="wire" d="M%d %dH%dV%dM%d %dH%d"/>`, p.trunk.x, p.trunk.y, from, y, left, y, right)
	p.trunk = point{left, y}

	for _, w := range wires {
		class := "wire"
		if !w.responded {
			class = "wire unseen"
		}
		p.add(`<path class="%s" d="M%d %dV%d"/>`, class, w.x, y, cardTop)
	}
}

// drawLegend draws the legend, and returns the total height of the picture.
func (p *picture) drawLegend(y int) int {
	var lines []string
	if p.topology.Quorum != "" {
		lines = append(lines, "etcd: "+p.topology.Quorum)
	}
	if len(p.topology.Losses) > 0 {
		lines = append(lines, "26s: recovers within 26 seconds.", "2/3: 2 of 3 remain. STOPS: down until repaired.")
	}
	assumed := func(c audit.Cost) bool { return c.Assumed }
	if slices.ContainsFunc(p.topology.Losses, func(l audit.Loss) bool { return slices.ContainsFunc(l.Costs, assumed) }) {
		lines = append(lines, "~: with default settings.")
	}

	for _, line := range lines {
		const character = 6 // width of a character, in pixels
		p.drawText(margin, y+4, "soft", line, (p.width-2*margin)/character)
		y += gap
	}
	return y + margin/2
}
