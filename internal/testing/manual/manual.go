// Package manual reads the pages of the manual for tests, which run their commands and compare their output.
// CONTRIBUTING.md describes the form of an example.
package manual

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/need"
)

// A Block is a fenced or indented block of a page.
type Block struct {
	Heading  string // Heading is the nearest heading above the block, of any level.
	Language string // Language is "sh" for an indented block.
	Test     string // Test is the name of the test that checks a console block.
	Text     string // Text has no indentation, and ends with a newline.
}

// element matches a heading, a fenced block, or an indented block after an empty line.
var element = regexp.MustCompile("(?m)^#+ (.*)$|^ *```(\\w*) ?(\\w*)\n((?s:.*?))^ *```$|^\n((?: {4}.*\n)+)")

// span matches code within a sentence, which may continue in the next line.
var span = regexp.MustCompile("`([^`]+)`")

func checkout() fs.FS { return os.DirFS(filepath.Dir(need.Bin())) }

// Pages returns the paths of all pages, relative to the repository. It ends the test if it finds none.
func Pages(t testing.TB) []string {
	t.Helper()
	found, err := fs.Glob(checkout(), "docs/*.md")
	if err != nil || len(found) == 0 {
		t.Fatalf("no pages found: %v", err)
	}
	return append(found, "README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md")
}

// Read returns the blocks of a page. Its path is relative to the repository, such as "docs/backup.md".
func Read(page string) ([]Block, error) {
	text, err := fs.ReadFile(checkout(), page)
	return parse(string(text)), err
}

// Spans returns the code that a page has outside of its blocks, each span as one line and without its backticks.
func Spans(page string) ([]string, error) {
	text, err := fs.ReadFile(checkout(), page)
	return parseSpans(string(text)), err
}

func parseSpans(markdown string) (spans []string) {
	prose := element.ReplaceAllString(markdown, "$1\n")

	for _, match := range span.FindAllStringSubmatch(prose, -1) {
		code := strings.ReplaceAll(match[1], `\|`, "|") // a table needs the backslash
		spans = append(spans, strings.Join(strings.Fields(code), " "))
	}
	return spans
}

func parse(markdown string) (blocks []Block) {
	heading := ""
	for _, match := range element.FindAllStringSubmatch(markdown, -1) {
		switch title, indented := match[1], match[5]; {
		case title != "":
			heading = title
		case indented != "":
			blocks = append(blocks, Block{Heading: heading, Language: "sh", Text: Unindent(indented)})
		default:
			blocks = append(blocks, Block{Heading: heading, Language: match[2], Test: match[3], Text: Unindent(match[4])})
		}
	}
	return blocks
}

// Blocks returns the text of the blocks in a language under a heading, or an error if there are none. For "sh", it
// includes each console block, as its commands joined by &&.
func Blocks(page, heading, language string) (texts []string, err error) {
	blocks, err := Read(page)
	if err != nil {
		return nil, err
	}
	for _, b := range blocks {
		switch {
		case b.Heading != heading:
		case b.Language == language:
			texts = append(texts, b.Text)
		case b.Language == "console" && language == "sh":
			texts = append(texts, b.script())
		}
	}
	if len(texts) == 0 {
		return nil, fmt.Errorf("%s has no block of %s under %q", page, language, heading)
	}
	return texts, nil
}

func (b Block) script() string {
	var commands []string
	for _, example := range b.Examples() {
		commands = append(commands, example.Command)
	}
	return strings.Join(commands, " &&\n") + "\n"
}

// Unindent removes the indentation of the first line from every line.
func Unindent(block string) string {
	indent := block[:len(block)-len(strings.TrimLeft(block, " "))]
	return strings.ReplaceAll("\n"+block, "\n"+indent, "\n")[1:]
}
