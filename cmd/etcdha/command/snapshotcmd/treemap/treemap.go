// Package treemap draws weights as an SVG picture: each is a rectangle whose area is its share of the whole.
//
// The picture adapts to a light or dark color scheme, and needs no fonts, scripts or other files. Labels are escaped,
// so they may contain untrusted text.
package treemap

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/text"
)

// A Tile is one rectangle of the treemap.
type Tile struct {
	Label, Detail string
	Weight        int64
	Faint         bool
}

// The size of the picture, and the minimum size of a tile with a label, in pixels.
const (
	width       = 1200
	height      = 720
	labelWidth  = 56
	labelHeight = 22
)

const style = `text { font-family: system-ui, sans-serif; font-size: 12px; fill: #1d2530; }
rect { fill: #dbe7fb; stroke: #fff; stroke-width: 2; }
rect.faint { fill: #eef0f3; }
@media (prefers-color-scheme: dark) {
  text { fill: #e8ecf2; }
  rect { fill: #2b446b; stroke: #14181f; }
  rect.faint { fill: #262d38; }
}
`

// SVG draws the tiles. Tiles without a positive weight are omitted.
func SVG(title string, tiles []Tile) []byte {
	tiles = slices.DeleteFunc(slices.Clone(tiles), func(t Tile) bool { return t.Weight <= 0 })
	slices.SortStableFunc(tiles, func(a, b Tile) int { return cmp.Compare(b.Weight, a.Weight) })

	var out bytes.Buffer
	fmt.Fprintf(&out, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%[1]d" height="%[2]d" role="img">`+"\n",
		width, height)
	fmt.Fprintf(&out, "<title>%s</title>\n<style>\n%s</style>\n", escaped(title), style)
	draw(&out, tiles, area{0, 0, width, height})
	out.WriteString("</svg>\n")
	return out.Bytes()
}

type area struct{ x, y, width, height float64 }

// draw lays out the tiles recursively. It splits them into two groups of about equal weight, and divides the area along
// its longer side.
func draw(out *bytes.Buffer, tiles []Tile, a area) {
	if len(tiles) <= 1 {
		for _, tile := range tiles {
			drawTile(out, tile, a)
		}
		return
	}

	var total, first float64
	for _, tile := range tiles {
		total += float64(tile.Weight)
	}
	n := 0
	for n == 0 || n < len(tiles)-1 && first+float64(tiles[n].Weight) <= total/2 {
		first += float64(tiles[n].Weight)
		n++
	}

	one := a
	other := a
	if share := first / total; a.width > a.height {
		one.width = a.width * share
		other.x = a.x + one.width
		other.width = a.width - one.width
	} else {
		one.height = a.height * share
		other.y = a.y + one.height
		other.height = a.height - one.height
	}

	draw(out, tiles[:n], one)
	draw(out, tiles[n:], other)
}

func drawTile(out *bytes.Buffer, t Tile, a area) {
	class := ""
	if t.Faint {
		class = ` class="faint"`
	}

	fmt.Fprintf(out, `<svg x="%.1f" y="%.1f" width="%.1f" height="%.1f"><rect width="100%%" height="100%%"%s/>`,
		a.x, a.y, a.width, a.height, class)
	fmt.Fprintf(out, "<title>%s: %s</title>", escaped(t.Label), escaped(t.Detail))
	if a.width >= labelWidth && a.height >= labelHeight {
		fmt.Fprintf(out, `<text x="6" y="16">%s</text>`, escaped(t.Label))
	}
	if a.width >= labelWidth && a.height >= 2*labelHeight {
		fmt.Fprintf(out, `<text x="6" y="32">%s</text>`, escaped(t.Detail))
	}
	out.WriteString("</svg>\n")
}

func escaped(s string) string {
	var b bytes.Buffer
	_ = xml.EscapeText(&b, []byte(text.Line(s))) // a buffer cannot fail
	return b.String()
}
