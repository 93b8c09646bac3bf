package endpoints

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	yaml "go.yaml.in/yaml/v4"
)

// A listEdit changes a YAML list of endpoints in the text of its file.
type listEdit struct {
	lines  []string // of the file, with their line ends
	list   *yaml.Node
	wanted []string // the items that stay, followed by the new ones
}

// apply returns the new text of the file, or "" if the list cannot be edited without the loss of a comment.
func (e listEdit) apply() string {
	items := e.list.Content
	if items[len(items)-1].Line > len(e.lines) {
		return ""
	}
	if e.hasLineForEachItem() {
		return e.editLines()
	}
	return e.replaceItems()
}

// hasLineForEachItem reports whether no item shares its line with another item, or with a bracket of the list.
func (e listEdit) hasLineForEachItem() bool {
	for _, item := range e.list.Content {
		before, after := e.around(item)
		after, _, _ = strings.Cut(after, "#")
		if strings.Trim(before, " \t-") != "" || strings.Trim(after, " \t,\r\n") != "" {
			return false
		}
	}
	return true
}

// around returns the text before and after an item on its line, without the item's quotes.
func (e listEdit) around(item *yaml.Node) (before, after string) {
	before, after, _ = strings.Cut(e.lines[item.Line-1], item.Value)
	return strings.TrimRight(before, `"'`), strings.TrimLeft(after, `"'`)
}

// editLines deletes the lines of the removed items, and adds lines after the last item. All other lines keep their comments.
func (e listEdit) editLines() string {
	items := e.list.Content
	last := items[len(items)-1]
	indent, _ := e.around(last)

	lineEnd := "\n"
	if strings.HasSuffix(e.lines[0], "\r\n") {
		lineEnd = "\r\n"
	}

	lines := slices.Clone(e.lines)
	if !strings.HasSuffix(lines[last.Line-1], "\n") {
		lines[last.Line-1] += lineEnd
	}

	for _, item := range items {
		if !slices.Contains(e.wanted, item.Value) {
			lines[item.Line-1] = ""
		}
	}

	var added []string
	for _, url := range e.wanted {
		if !slices.Contains(valuesOf(e.list), url) {
			added = append(added, indent+strconv.Quote(url)+lineEnd)
		}
	}

	lines = slices.Insert(lines, last.Line, added...)
	if e.list.Style&yaml.FlowStyle != 0 {
		setCommas(lines[items[0].Line-1 : last.Line+len(added)])
	}
	return strings.Join(lines, "")
}

// itemAndComma matches a line of a list in brackets up to the end of its item, and the comma after the item.
var itemAndComma = regexp.MustCompile(`^(\s*[^#,\s]+)(?:[ \t]*,)?`)

// setCommas puts a comma after the item of each line, except for the last item. JSON allows no comma there.
func setCommas(lines []string) {
	comma := ""
	for i, line := range slices.Backward(lines) {
		if itemAndComma.MatchString(line) {
			lines[i] = itemAndComma.ReplaceAllString(line, "${1}"+comma)
			comma = ","
		}
	}
}

// replaceItems writes all items on one line. It returns "" if there is a comment between the old items.
func (e listEdit) replaceItems() string {
	first, last := e.list.Content[0], e.list.Content[len(e.list.Content)-1]
	if strings.Contains(strings.Join(e.lines[first.Line-1:last.Line-1], ""), "#") {
		return ""
	}

	before, _ := e.around(first)
	_, after := e.around(last)
	items := `"` + strings.Join(e.wanted, `", "`) + `"`
	return strings.Join(slices.Replace(slices.Clone(e.lines), first.Line-1, last.Line, before+items+after), "")
}
