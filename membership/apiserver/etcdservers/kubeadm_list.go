package etcdservers

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// list is a YAML list of URLs. It either has one item per line or is written in brackets.
type list struct {
	items []item
	gaps  []string // separators between the items of a bracketed list; nil for other lists
}

// item is one URL in a YAML list, with its formatting and position.
type item struct {
	url, quote string
	head, tail string // text before and after the URL on its line; empty in a bracketed list
	line       int    // zero-based line number
	from, to   int    // byte range of the item, including head, quotes and tail
}

func (i item) String() string { return i.head + i.quote + i.url + i.quote + i.tail }

// blockList matches a YAML list with one item per line, and flowList matches a list in brackets. "URL" in the patterns
// is a placeholder for the item's URL.
var (
	blockList = listStyle{`(?m)^`, `([ \t]*-[ \t]+)URL([ \t]*|[ \t]+#.*)`, `\n(?:[ \t]*(?:#.*)?\n)*`, `$`}
	flowList  = listStyle{`\[\s*`, `()URL()`, `\s*,\s*`, `\s*,?\s*\]`}
)

// listStyle holds the regular expressions that match the parts of a YAML list.
type listStyle struct{ begin, item, between, end string }

// findLists returns the YAML lists in text that contain exactly the given servers, sorted by position.
func findLists(text string, servers []string) []*list {
	all := blockList.find(text, servers)
	for _, l := range flowList.find(text, servers) {
		l.readGaps(text)
		all = append(all, l)
	}

	slices.SortFunc(all, func(a, b *list) int { return cmp.Compare(a.items[0].from, b.items[0].from) })
	return all
}

func (s listStyle) find(text string, servers []string) []*list {
	var items []string
	for _, server := range servers {
		items = append(items, strings.Replace(s.item, "URL", `(["']?)`+regexp.QuoteMeta(server)+`["']?`, 1))
	}

	pattern, err := regexp.Compile(s.begin + strings.Join(items, s.between) + s.end)
	if err != nil {
		return nil // the pattern is too long to compile
	}

	var all []*list
	for _, found := range pattern.FindAllStringSubmatchIndex(text, maxOccurrences) {
		l := &list{}
		for i, server := range servers {
			// Each item has three submatches (head, quote and tail), with two offsets each.
			at := found[2+6*i:]
			l.items = append(l.items, item{
				url: server, head: text[at[0]:at[1]], quote: text[at[2]:at[3]], tail: text[at[4]:at[5]],
				line: strings.Count(text[:at[0]], "\n"), from: at[0], to: at[5],
			})
		}
		all = append(all, l)
	}

	return all
}

// readGaps records the separators between the items of a bracketed list.
func (l *list) readGaps(text string) {
	first := l.items[0].from
	open := strings.LastIndexByte(text[:first], '[')
	for i, item := range l.items[1:] {
		l.gaps = append(l.gaps, text[l.items[i].to:item.from])
	}

	// A list with a single item has no separator to copy, so choose a separator that fits the layout.
	switch lead := text[open+1 : first]; {
	case len(l.gaps) > 0:
	case strings.Contains(lead, "\n"):
		l.gaps = []string{"," + lead}
	case strings.HasSuffix(text[:open], ":"): // JSON without spaces
		l.gaps = []string{","}
	default:
		l.gaps = []string{", "}
	}
}

func (l *list) last() item { return l.items[len(l.items)-1] }

func (l *list) servers() []string {
	var all []string
	for _, item := range l.items {
		all = append(all, item.url)
	}
	return all
}

// with returns text with the list's items replaced by servers.
func (l *list) with(text string, servers []string) string {
	entries := l.entries(servers)

	if l.gaps == nil {
		lines := strings.Split(text, "\n")
		for i, item := range slices.Backward(l.items) {
			lines = slices.Replace(lines, item.line, item.line+1, entries[i]...)
		}
		return strings.Join(lines, "\n")
	}

	var out strings.Builder
	for i, entry := range slices.Concat(entries...) {
		if i > 0 {
			out.WriteString(l.gaps[min(i, len(l.gaps))-1])
		}
		out.WriteString(entry)
	}
	return text[:l.items[0].from] + out.String() + text[l.last().to:]
}

// entries returns, for each old item, the new entries that take its place. A server that stays keeps its quotes and
// comment, even if it moves. A new server inherits the quotes and comment of the server that it replaces.
func (l *list) entries(servers []string) [][]string {
	old := l.servers()
	all := make([][]string, len(old))
	next := 0 // index of the first old item that has not been handled yet

	for _, server := range servers {
		// By default, insert the server after the previous server.
		i := max(next-1, 0)
		replaces := false
		if at := slices.Index(old[next:], server); at >= 0 {
			i = next + at
			next = i + 1
		} else if next < len(old) && !slices.Contains(servers, old[next]) {
			i = next
			replaces = true
			next++
		}
		all[i] = append(all[i], l.entry(server, l.items[i], replaces))
	}

	return all
}

// entry formats a server as a list item. A server that is already listed keeps its formatting. A new server is
// formatted like the template item.
func (l *list) entry(server string, template item, keepComment bool) string {
	if i := slices.Index(l.servers(), server); i >= 0 {
		return l.items[i].String()
	}

	template.url = server
	if !keepComment {
		template.tail = ""
	}
	if l.gaps != nil && template.quote == "" && strings.Contains(server, "[") {
		template.quote = `"`
	}
	return template.String()
}
