package drawing

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/audit"
)

const (
	cardWidth  = 254
	cardHead   = 34
	lineHeight = 22
	costWidth  = 82 // width of the "if it fails" column
)

// card is the box that shows one host, with a line for each part of the control plane.
type card struct {
	host   audit.Host
	lines  []line
	server *audit.Process // the host's apiserver, or nil
}

// line is one line of a card. It shows the state of a part, and what happens to the part if the host fails.
type line struct {
	label string
	state audit.State // "" if the part does not run on this host
	role  audit.Role
	word  string      // the text shown for the state and role
	cost  *audit.Cost // nil if the line shows no cost
}

// newCard returns the card of a host. The card of a node shows every part. The card of another host shows only the parts
// that its failure affects.
func newCard(h audit.Host, outside bool, losses []audit.Loss) card {
	c := card{host: h}
	if h.State == audit.Down {
		c.lines = append(c.lines, line{label: "node", state: audit.Down, word: "NotReady"}) // the word that kubectl uses
	}

	for _, part := range audit.Parts() {
		cost := costOf(h.Name, part, losses)
		runs := false
		for i := range h.Parts {
			p := &h.Parts[i]
			if p.Part != part {
				continue
			}

			c.lines = append(c.lines, line{label(p, h.Name), p.State, p.Role, statusWord(p), cost})
			cost = nil
			runs = true
			if part == audit.PartAPI {
				c.server = p
			}
		}

		if runs || cost == nil {
			continue
		}
		if !outside || cost.Effect == audit.Pauses || cost.Effect == audit.Stops {
			c.lines = append(c.lines, line{label: part, cost: cost})
		}
	}

	return c
}

func costOf(host, part string, losses []audit.Loss) *audit.Cost {
	for _, l := range losses {
		if l.Of != host {
			continue
		}
		if i := slices.IndexFunc(l.Costs, func(c audit.Cost) bool { return c.Part == part }); i >= 0 {
			return &l.Costs[i]
		}
	}
	return nil
}

// label returns the name to show for a process. It includes the name of an etcd member, unless the member is named
// after its host, as with kubeadm.
func label(p *audit.Process, host string) string {
	switch {
	case p.Member == "" || p.Member == host:
		return p.Part
	case strings.HasPrefix(p.Member, p.Part):
		return p.Member
	}
	return p.Part + " " + p.Member
}

// statusWord returns the state or role of a process as one word.
func statusWord(p *audit.Process) string {
	switch {
	case p.State == audit.Up && p.Role != "":
		return string(p.Role)
	case p.State == audit.Up:
		return "ok"
	case p.State == audit.Degraded:
		return "degraded"
	case p.State == audit.Down:
		return "DOWN"
	}
	return "?"
}

func (c card) height() int { return cardHead + len(c.lines)*lineHeight + 8 }

func (p *picture) drawCard(c card, x, y int) {
	p.add(`<rect class="card %s" x="%d" y="%d" width="%d" height="%d" rx="8"/>`, c.host.State, x, y, cardWidth, c.height())
	p.drawText(x+12, y+22, "name", c.host.Name, 19)

	if slices.ContainsFunc(c.lines, func(l line) bool { return l.cost != nil }) {
		p.add(`<path class="edge" d="M%d %dv%d"/>`, x+cardWidth-costWidth, y+10, c.height()-20)
		p.drawText(x+cardWidth-12, y+22, "end soft", "if it fails", 12)
	}

	for i, l := range c.lines {
		p.drawLine(l, x, y+cardHead+i*lineHeight+lineHeight/2)
	}
}

// drawLine draws one line of a card, vertically centered at y.
func (p *picture) drawLine(l line, x, y int) {
	class := "soft"
	if l.state != "" {
		class = "part"
		p.drawMark(l.state, x+18, y)
		p.drawText(x+cardWidth-costWidth-10, y+4, "end "+string(l.state)+" "+string(l.role), l.word, 9)
	}
	p.drawText(x+30, y+4, class, l.label, 13)

	if l.cost != nil {
		p.drawText(x+cardWidth-12, y+4, "end "+string(l.cost.Effect), l.cost.String(), 9)
	}
}

// drawMark draws the symbol for a state. Each state has its own shape, so that the symbols are readable without colors.
func (p *picture) drawMark(s audit.State, x, y int) {
	switch s {
	case audit.Up:
		p.add(`<circle class="mark up" cx="%d" cy="%d" r="4"/>`, x, y)
	case audit.Degraded:
		p.add(`<path class="mark degraded" d="M%d %dl5 9h-10z"/>`, x, y-5)
	case audit.Down:
		p.add(`<path class="mark down" d="M%d %dl8 8m0 -8l-8 8"/>`, x-4, y-4)
	default:
		p.add(`<circle class="mark unknown" cx="%d" cy="%d" r="4"/>`, x, y)
	}
}
