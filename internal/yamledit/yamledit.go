// Package yamledit changes a value in the text of a YAML or JSON file. All other bytes stay: comments, quotes, indentation,
// line ends and the byte order mark.
//
// The package parses nothing, because the programs that read these files disagree about what is valid YAML. An unusual layout can
// therefore make an edit wrong. The caller must read the result as the file's program does, and check it before writing it.
package yamledit

import (
	"cmp"
	"slices"
)

// An Edit replaces the bytes from Start to End with Text.
type Edit struct {
	Start, End int
	Text       string
}

// Apply returns text with the edits, which must not overlap.
func Apply(text string, edits ...Edit) string {
	for _, e := range slices.Backward(byPosition(edits)) {
		text = text[:e.Start] + e.Text + text[e.End:]
	}
	return text
}

func byPosition(edits []Edit) []Edit {
	return slices.SortedStableFunc(slices.Values(edits), func(a, b Edit) int { return cmp.Compare(a.Start, b.Start) })
}
