package yamledit

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// Patterns for the text between values.
const (
	lineBreak       = `\r?\n`
	restOfLine      = `[^\r\n]*`
	optionalComment = `[ \t]*(?:#` + restOfLine + `)?`
	commentLines    = `(?:` + lineBreak + optionalComment + `)*`
	blank           = `(?:\s|#.*\n)*`
	itemTail        = `([ \t]*|[ \t]+#` + restOfLine + `)`
)

// A layout holds the patterns for the parts of a list. In item, VALUE stands for the item's value and its quotes. The groups of item
// match the head, comma and tail of an [item].
type layout struct {
	open, item, between, close string

	inFlow, hasLineForEachItem bool
}

// layouts lists the supported layouts. If two match the same list, the first counts.
var layouts = []layout{
	{
		item: `(` + lineBreak + `[ \t]*-[ \t]+)VALUE()` + itemTail, between: commentLines, close: `(?m:\r?$)`,
		hasLineForEachItem: true,
	},
	{
		open: `\[` + optionalComment + commentLines, close: commentLines + lineBreak + `[ \t]*\]`,
		item: `(` + lineBreak + `[ \t]*)VALUE((?:[ \t]*,)?)` + itemTail, between: commentLines,
		inFlow: true, hasLineForEachItem: true,
	},
	{open: `\[` + blank, item: `()VALUE()()`, between: `\s*,\s*`, close: blank + `,?` + blank + `\]`, inFlow: true},
}

// maxLists limits the effort for a text that repeats a list many times.
const maxLists = 50

// Comments says what happens to the comment of a value that another value replaces.
type Comments int

const (
	InheritComments Comments = iota // the new value gets the comment
	DropComments                    // the comment leaves with its value
)

// ReplaceLists returns an edit for each list of the old values in text, sorted by position. Each edit gives its list the new values.
// It takes no [Place], because a parser knows no places inside a string, where a ConfigMap has its lists. Values are addresses
// that need no escapes, and old must not be empty.
//
// A value that stays keeps its quotes and comment, even if it moves. A new value inherits the quotes of the value that it replaces.
// A list is omitted if it has an anchor or alias as an item, or if it has a comment between items that lack lines of their own.
func ReplaceLists(text string, old, new []string, comments Comments) []Edit {
	var all []Edit
	for _, layout := range layouts {
		for _, l := range layout.find(text, old) {
			overlaps := func(e Edit) bool { return e.Start < l.end && l.start < e.End }
			if !slices.ContainsFunc(all, overlaps) {
				all = append(all, Edit{l.start, l.end, l.with(new, comments)})
			}
		}
	}
	return byPosition(all)
}

// A list is a YAML list in a text.
type list struct {
	layout
	text       string
	start, end int // includes the brackets
	items      []item
}

// An item is a value in a list. If it has a line of its own, head is the line break and the text before the value, and tail is the
// rest of the line after the comma.
type item struct {
	head, quote, value, comma, tail string
	start, end                      int
}

func (i item) String() string { return i.head + i.quote + i.value + i.quote + i.comma + i.tail }

// find returns the lists in text that have this layout and the given values.
func (s layout) find(text string, values []string) (all []list) {
	var items []string
	for _, value := range values {
		items = append(items, strings.Replace(s.item, "VALUE", `(["']?)`+regexp.QuoteMeta(value)+`["']?`, 1))
	}

	pattern, err := regexp.Compile(s.open + strings.Join(items, s.between) + s.close)
	if err != nil {
		return nil // the pattern is too long
	}

	for _, found := range pattern.FindAllStringSubmatchIndex(text, maxLists) {
		l := list{layout: s, text: text, start: found[0], end: found[1]}
		for i, value := range values {
			at := found[2+8*i:] // each item has four groups, with two offsets each
			l.items = append(l.items, item{
				head: text[at[0]:at[1]], quote: text[at[2]:at[3]], value: value, comma: text[at[4]:at[5]], tail: text[at[6]:at[7]],
				start: at[0], end: at[7],
			})
		}
		all = append(all, l)
	}
	return all
}

// with returns the text of the list with other values.
func (l list) with(values []string, comments Comments) string {
	last := l.items[len(l.items)-1]
	var out strings.Builder
	out.WriteString(l.text[l.start:l.items[0].start])

	written := 0
	for i, successors := range l.successors(values, comments) {
		if l.hasLineForEachItem && i > 0 {
			out.WriteString(l.gapBefore(i))
		}

		for _, item := range successors {
			switch {
			case !l.hasLineForEachItem && written > 0:
				out.WriteString(l.separator(written))
			case written == len(values)-1:
				item.comma = last.comma // JSON allows no comma after the last item
			case l.hasLineForEachItem && l.inFlow:
				item.comma = cmp.Or(item.comma, ",")
			}
			out.WriteString(item.String())
			written++
		}
	}

	return out.String() + l.text[last.end:l.end]
}

func (l list) gapBefore(i int) string { return l.text[l.items[i-1].end:l.items[i].start] }

var finalIndent = regexp.MustCompile(lineBreak + `[ \t]*$`)

// separator returns the text before the new item i, for a list whose items share their lines.
func (l list) separator(i int) string {
	if len(l.items) > 1 {
		return l.gapBefore(min(i, len(l.items)-1))
	}

	// A single item has no separator to copy, so choose a separator that fits the layout.
	if strings.HasSuffix(l.text[:l.start], ":") { // JSON without spaces
		return ","
	}
	return "," + cmp.Or(finalIndent.FindString(l.text[l.start:l.items[0].start]), " ")
}

// successors returns, for each old item, the new items that take its place.
func (l list) successors(values []string, comments Comments) [][]item {
	all := make([][]item, len(l.items))
	next := 0 // index of the first old item that has not been handled yet

	for _, value := range values {
		// By default, insert the value after the previous value.
		i := max(next-1, 0)
		model := l.items[i]
		model.tail = ""

		if at := indexOf(l.items[next:], value); at >= 0 {
			i = next + at
			next = i + 1
		} else if next < len(l.items) && !slices.Contains(values, l.items[next].value) {
			i = next
			model = l.items[i]
			next++
		}
		if comments == DropComments {
			model.tail = ""
		}
		all[i] = append(all[i], l.itemFor(value, model))
	}
	return all
}

// itemFor returns the old item with the value, or else a new item that is formatted like model.
func (l list) itemFor(value string, model item) item {
	if i := indexOf(l.items, value); i >= 0 {
		return l.items[i]
	}

	model.value = value
	if l.inFlow && strings.Contains(value, "[") { // an IPv6 address
		model.quote = cmp.Or(model.quote, `"`)
	}
	return model
}

func indexOf(items []item, value string) int {
	return slices.IndexFunc(items, func(i item) bool { return i.value == value })
}
