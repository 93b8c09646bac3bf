// Package text makes untrusted text safe to print. Names, keys and error messages
// can contain characters that control a terminal: escape sequences, line breaks, and
// marks that change the direction of writing.
package text

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/mattn/go-runewidth"
)

// Line returns s as one line without control characters. Unprintable characters
// are escaped as in Go and in the logs, such as \x1b, \n and \u202e. Printable
// characters of every script stay as they are.
func Line(s string) string { return escape(s, "") }

// Lines is like [Line], but keeps line breaks and tabs.
func Lines(s string) string { return escape(s, "\n\t") }

// Error escapes an error message like [Line], but puts each error of an [errors.Join] on its own line. It also keeps line
// breaks that are followed by two spaces, because an indented line cannot be mistaken for a new message.
func Error(err error) string {
	var b strings.Builder
	rest := err.Error()
	for _, inner := range unwrap(err) {
		before, after, found := strings.Cut(rest, inner.Error())
		if !found {
			break
		}

		if before == "\n" {
			b.WriteString(before)
		} else {
			b.WriteString(indented(before))
		}
		b.WriteString(Error(inner))
		rest = after
	}
	return b.String() + indented(rest)
}

func unwrap(err error) []error {
	switch err := err.(type) { //nolint:errorlint // unwraps exactly one layer
	case interface{ Unwrap() error }:
		if inner := err.Unwrap(); inner != nil {
			return []error{inner}
		}
	case interface{ Unwrap() []error }:
		return err.Unwrap()
	}
	return nil
}

func indented(s string) string {
	const separator = "\n  "
	lines := strings.Split(s, separator)
	for i, line := range lines {
		lines[i] = Line(line)
	}
	return strings.Join(lines, separator)
}

// escape escapes all unprintable characters, except for the characters in the keep argument.
func escape(s, keep string) string {
	var b strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && size == 1:
			b.WriteString(`\x` + strconv.FormatUint(uint64(s[0]), 16)) // invalid UTF-8
		case strconv.IsPrint(r), strings.ContainsRune(keep, r):
			b.WriteRune(r)
		default:
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
		s = s[size:]
	}
	return b.String()
}

// Width returns the number of terminal columns that a string occupies.
func Width(s string) int { return runewidth.StringWidth(s) }

// Fit escapes a string like [Line] and shortens it to the given number of columns. It cuts out the middle, because host
// names often differ only at the start, and generated names only at the end.
func Fit(s string, columns int) string {
	const gap = "..."
	s = Line(s)
	if Width(s) <= columns {
		return s
	}

	left := max(columns-len(gap), 2)
	runes := []rune(s)
	end := len(runes)
	for width := 0; end > 0; end-- {
		width += runewidth.RuneWidth(runes[end-1])
		if width > left/2 {
			break
		}
	}
	return runewidth.Truncate(s, (left+1)/2, "") + gap + string(runes[end:])
}

// Quote quotes an argument for a shell, so that the user can copy it from a terminal.
func Quote(s string) string {
	const safeCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/:=,@+"
	if s != "" && strings.Trim(s, safeCharacters) == "" {
		return s
	}
	// Write unprintable characters as escapes inside $'...', which bash, zsh and ksh support.
	if Line(s) != s {
		return "$'" + Line(strings.NewReplacer(`\`, `\\`, "'", `\'`).Replace(s)) + "'"
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
