// Package textfile reads user-supplied files, with limits on their size: text in UTF-8 or UTF-16, YAML, certificates and keys.
package textfile

import (
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode converts text to UTF-8 without a byte-order mark. Notepad writes a byte-order mark, and Windows PowerShell writes
// UTF-16.
func Decode(data []byte) []byte {
	text, _, err := transform.Bytes(unicode.BOMOverride(encoding.Nop.NewDecoder()), data)
	if err != nil {
		return data // the caller reports the invalid content
	}
	return text
}

// FirstLine returns the first line of a text. In a password or token file, only the first line counts.
func FirstLine(data []byte) string {
	line, _, _ := strings.Cut(string(Decode(data)), "\n")
	return strings.TrimSuffix(line, "\r")
}

// TrimLineBreak removes trailing line breaks. The value of a Secret often ends in a line break if it was created with echo
// or from a file.
func TrimLineBreak(value string) string { return strings.TrimRight(value, "\r\n") }
