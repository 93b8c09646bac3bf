// Package textfile reads files that people have made, in the forms in which editors, shells and other tools save them.
package textfile

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns a text as UTF-8 without a byte-order mark. Notepad saves one, and Windows PowerShell saves UTF-16. Lines that end in a
// carriage return alone, as some exports have them, end in a line feed.
func Decode(data []byte) []byte {
	text, _, err := transform.Bytes(unicode.BOMOverride(encoding.Nop.NewDecoder()), data)
	if err != nil {
		return data // the caller reports what is wrong with it
	}
	if !bytes.ContainsRune(text, '\n') {
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	return text
}

// FirstLine returns the first line of a text, which is all that counts in the file of a password or a token.
func FirstLine(data []byte) string {
	line, _, _ := strings.Cut(string(Decode(data)), "\n")
	return strings.TrimSuffix(line, "\r")
}

// TrimLineBreak removes the line break that ends a value from a Secret that was made with echo or from a file.
func TrimLineBreak(value string) string { return strings.TrimRight(value, "\r\n") }

// Characters that web pages and word processors put in the place of those that programs expect.
var (
	pastedSpaces = map[rune]string{'\u00a0': "a no-break space", '\u202f': "a no-break space", '\u200b': "an invisible space"}
	pastedSigns  = map[rune]string{
		'\u2013': "a long dash", '\u2014': "a long dash",
		'\u2018': "a typographic quote", '\u2019': "a typographic quote", '\u201c': "a typographic quote", '\u201d': "a typographic quote",
	}
)

// Pasted names the first space, dash or quote that a text has from a web page, or returns "". It is for the explanation of an error: a valid
// text may have them, too.
func Pasted(text string) string { return cmp.Or(PastedSpace(text), find(text, pastedSigns)) }

// PastedSpace is [Pasted] for spaces alone. Comments often have the others.
func PastedSpace(text string) string { return find(text, pastedSpaces) }

func find(text string, characters map[rune]string) string {
	for i, r := range text {
		if what, ok := characters[r]; ok {
			if strings.Contains(text, "\n") {
				what += fmt.Sprintf(" in line %d", 1+strings.Count(text[:i], "\n"))
			}
			return what + ", perhaps pasted from a web page"
		}
	}
	return ""
}
