// Package textfile reads user-supplied files. It accepts the encodings and formats that editors, shells and other tools produce.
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

// Decode converts text to UTF-8 without a byte-order mark. Notepad writes a byte-order mark, and Windows PowerShell writes
// UTF-16. If the text has only carriage returns as line endings, as in some exports, Decode converts them to line feeds.
func Decode(data []byte) []byte {
	text, _, err := transform.Bytes(unicode.BOMOverride(encoding.Nop.NewDecoder()), data)
	if err != nil {
		return data // the caller reports the invalid content
	}
	if !bytes.ContainsRune(text, '\n') {
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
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

// Characters that web pages and word processors substitute for ASCII spaces, dashes and quotes.
var (
	pastedSpaces = map[rune]string{'\u00a0': "a no-break space", '\u202f': "a no-break space", '\u200b': "an invisible space"}
	pastedSigns  = map[rune]string{
		'\u2013': "a long dash", '\u2014': "a long dash",
		'\u2018': "a typographic quote", '\u2019': "a typographic quote", '\u201c': "a typographic quote", '\u201d': "a typographic quote",
	}
)

// Pasted describes a typographic space, dash or quote in a text, or returns "" if there is none. Such characters often
// come from a web page. Use Pasted only to explain an error, because valid text may contain them too.
func Pasted(text string) string { return cmp.Or(PastedSpace(text), find(text, pastedSigns)) }

// PastedSpace is like [Pasted], but looks only for spaces. Typographic dashes and quotes are common in comments.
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
