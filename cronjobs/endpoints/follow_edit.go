package endpoints

import (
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
	comma := ""
	if e.list.Style&yaml.FlowStyle != 0 {
		comma = ","
	}

	lines := slices.Clone(e.lines)
	lastLine := &lines[last.Line-1]
	if _, after := e.around(last); !strings.HasPrefix(strings.TrimSpace(after), ",") {
		*lastLine = strings.TrimSuffix(*lastLine, after) + comma + after
	}
	if !strings.HasSuffix(*lastLine, "\n") {
		*lastLine += lineEnd
	}

	for _, item := range items {
		if !slices.Contains(e.wanted, item.Value) {
			lines[item.Line-1] = ""
		}
	}
	for _, url := range e.wanted {
		if !slices.Contains(valuesOf(e.list), url) {
			*lastLine += indent + strconv.Quote(url) + comma + lineEnd
		}
	}
	return strings.Join(lines, "")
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
