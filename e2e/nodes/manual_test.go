//go:build linux

package nodes

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	headingLine = regexp.MustCompile(`(?m)^#+ `)
	// A block is fenced, or follows an empty line and is indented by four spaces or more.
	blockLines = regexp.MustCompile("(?m)^ *```(\\w*)\n((?s:.*?))^ *```$|^\n((?: {4}.*\n)+)")
)

// blocks returns the blocks of commands under a heading of a page in docs, up to the next heading of any level. Those are the
// indented blocks, and those that are fenced as sh. Their indentation is removed.
func blocks(t *testing.T, page, heading string) []string {
	t.Helper()
	return blocksIn(t, page, heading, "sh")
}

// blocksIn returns the blocks in a language, such as yaml.
func blocksIn(t *testing.T, page, heading, language string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(tree, "docs", page))
	check(t, err)
	_, rest, _ := strings.Cut(string(text), "# "+heading+"\n")
	var found []string
	end := 0
	for _, at := range blockLines.FindAllStringIndex(rest, -1) {
		if headingLine.MatchString(rest[end:at[0]]) {
			break
		}
		end = at[1]
		match := blockLines.FindStringSubmatch(rest[at[0]:at[1]])
		if fenced, indented := match[2], match[3]; match[1] == language || indented != "" && language == "sh" {
			found = append(found, unindent(fenced+indented))
		}
	}
	if len(found) == 0 {
		t.Fatalf("%s has no block of %s under %q", page, language, heading)
	}
	return found
}

// unindent removes the indentation of the first line from every line.
func unindent(block string) string {
	indent := block[:len(block)-len(strings.TrimLeft(block, " "))]
	return strings.ReplaceAll("\n"+block, "\n"+indent, "\n")[1:]
}
