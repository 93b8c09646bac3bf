package drawing

import (
	"strings"

	"github.com/etcdha/etcdha/audit"
)

const (
	perRow    = 3  // cards per row; more would make the text too small on a page
	padding   = 12 // space between the border of a group and its cards
	groupHead = 30 // height reserved for the title of a group
	groupFoot = 20 // height reserved for the "if the zone fails" line

	column = cardWidth + 2*padding + gap // horizontal offset from one card to the next, even if they are in different groups
)

// group is a row of hosts in the same zone. A large zone has several rows.
type group struct {
	title string
	cards []card
	loss  string // what happens if the zone fails; "" if the zone has only one host
}

// row is a list of groups that are drawn side by side.
type row []group

// arrange distributes the zones of a topology over rows.
func arrange(t *audit.Topology) []row {
	var rows []row
	free := 0 // number of cards that still fit into the last row
	for _, z := range t.Zones {
		for first := 0; first < len(z.Hosts); first += perRow {
			end := min(first+perRow, len(z.Hosts))
			g := group{title: t.Title(z)}
			for _, h := range z.Hosts[first:end] {
				g.cards = append(g.cards, newCard(h, z.Outside, t.Losses))
			}
			if end == len(z.Hosts) && z.Name != "" {
				g.loss = lossOf(z.Name, t.Losses)
			}

			if len(g.cards) > free {
				rows = append(rows, nil)
				free = perRow
			}
			rows[len(rows)-1] = append(rows[len(rows)-1], g)
			free -= len(g.cards)
		}
	}

	return rows
}

// lossOf describes what happens if a zone fails. It returns "" if losses has no entry for the zone.
func lossOf(zone string, losses []audit.Loss) string {
	for _, l := range losses {
		if l.Of != "zone "+zone {
			continue
		}

		var costs []string
		for _, c := range l.Costs {
			if c.Effect != audit.Stays {
				costs = append(costs, c.Part+" "+c.String())
			}
		}

		if len(costs) == 0 {
			return "if the zone fails, nothing stops"
		}
		return "if the zone fails: " + strings.Join(costs, ", ")
	}
	return ""
}

func (r row) width() int {
	total := -gap
	for _, g := range r {
		total += len(g.cards) * column
	}
	return total
}

func (r row) height() int {
	highest := 0
	foot := padding
	for _, g := range r {
		for _, c := range g.cards {
			highest = max(highest, c.height())
		}
		if g.loss != "" {
			foot = padding + groupFoot
		}
	}
	return groupHead + highest + foot
}

func (g group) width() int { return len(g.cards)*column - gap }

func (p *picture) drawGroup(g group, x, y, height int) {
	p.add(`<rect class="zone" x="%d" y="%d" width="%d" height="%d" rx="10"/>`, x, y, g.width(), height)
	p.drawText(x+padding, y+20, "soft", g.title, 16)

	for i, c := range g.cards {
		p.drawCard(c, x+padding+i*column, y+groupHead)
	}

	if g.loss != "" {
		p.drawText(x+padding, y+height-padding, "soft", g.loss, 40*len(g.cards))
	}
}
