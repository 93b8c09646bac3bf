package e2etest

import (
	"regexp"
	"strings"
)

var (
	// overwritten matches progress that a terminal no longer shows.
	overwritten = regexp.MustCompile(`.*\r(\x1b\[K)?`)
	colourCode  = regexp.MustCompile(`\x1b\[\d+m`)
)

// Screen returns the text that stays on a terminal to which a command has written.
func Screen(written string) string {
	lines := strings.ReplaceAll(written, "\r\n", "\n")
	return colourCode.ReplaceAllString(overwritten.ReplaceAllString(lines, ""), "")
}
