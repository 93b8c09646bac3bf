package treemap_test

import (
	"encoding/xml"
	"math"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cmd/etcdha/command/snapshotcmd/treemap"
)

type picture struct {
	Tiles []struct {
		Width  float64 `xml:"width,attr"`
		Height float64 `xml:"height,attr"`
		Title  string  `xml:"title"`
	} `xml:"svg"`
}

// The area of each tile is its share of the picture, and a label stays text.
func TestTileAreasMatchTheirWeights(t *testing.T) {
	tiles := []treemap.Tile{
		{Label: "a", Weight: 10},
		{Label: "b", Weight: 600},
		{Label: "c", Weight: 90},
		{Label: "none"},
		{Label: "<script>\x1b[2J", Weight: 300},
	}
	var p picture
	svg := treemap.SVG("a & b", tiles)
	if err := xml.Unmarshal(svg, &p); err != nil {
		t.Fatalf("%v\n%s", err, svg)
	}

	if len(p.Tiles) != 4 {
		t.Fatalf("%d tiles", len(p.Tiles))
	}
	for _, tile := range p.Tiles {
		for _, want := range tiles {
			label, _, _ := strings.Cut(tile.Title, ":")
			share := tile.Width * tile.Height / (1200 * 720)
			if want.Label == label && math.Abs(share-float64(want.Weight)/1000) > 0.001 {
				t.Errorf("%s has %.3f of the picture, want %d of 1000", label, share, want.Weight)
			}
		}
	}

	if strings.Contains(string(svg), "<script") || strings.Contains(string(svg), "\x1b") {
		t.Errorf("a label is not escaped:\n%s", svg)
	}

	if err := xml.Unmarshal(treemap.SVG("", nil), &p); err != nil {
		t.Error(err)
	}
}
