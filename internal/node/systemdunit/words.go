package systemdunit

import (
	"errors"
	"strconv"
	"strings"
)

// blank are the bytes that systemd calls WHITESPACE.
const blank = " \t\n\r"

// wordRules are the rules by which systemd splits a text into words. In all of them, quotes
// may begin and end inside a word, and backslashes also work in single quotes.
type wordRules int

const (
	// commandWords splits ExecStart=: systemd.syntax(7), QUOTING. An unknown escape stays
	// unchanged.
	commandWords wordRules = iota
	// assignmentWords splits Environment=. An unknown escape is an error.
	assignmentWords
	// variableWords splits the value of a variable that is written as the word $VAR. A
	// backslash escapes any byte, and an unclosed quote ends at the end.
	variableWords
)

var (
	errQuote  = errors.New("a quote is not closed")
	errEscape = errors.New("unknown escape sequence")
)

// Fields splits a text as systemd splits the value of $VAR: at blanks outside of quotes.
func Fields(text string) []string {
	all, _ := words(text, variableWords) // these rules know no mistakes
	return all
}

// Quote returns a text as one word of ExecStart=, in which systemd replaces nothing.
func Quote(text string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_=/:.,@+"
	if text != "" && strings.Trim(text, plain) == "" {
		return text
	}
	return strings.NewReplacer("$", "$$", "%", "%%").Replace(strconv.Quote(text))
}

// words splits a text. After an error it also returns the words before the mistake.
func words(text string, rules wordRules) ([]string, error) {
	var all []string
	for text = strings.TrimLeft(text, blank); text != ""; {
		w, err := firstWord(text, rules)
		if err != nil {
			return all, err
		}
		all, text = append(all, w.text), strings.TrimLeft(text[len(w.raw):], blank)
	}
	return all, nil
}

// word is a word as it is written, and without its quotes and escapes.
type word struct{ raw, text string }

// firstWord returns the word at the beginning of a text.
func firstWord(text string, rules wordRules) (word, error) {
	var out strings.Builder
	quote := byte(0)
	at := 0
	for ; at < len(text); at++ {
		c := text[at]
		if quote == 0 && strings.IndexByte(blank, c) >= 0 {
			break
		}
		switch {
		case c == '\\':
			value, length, err := unescaped(text[at:], rules)
			if err != nil {
				return word{}, err
			}
			out.WriteString(value)
			at += length - 1
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '\'' || c == '"'):
			quote = c
		default:
			out.WriteByte(c)
		}
	}
	if quote != 0 && rules != variableWords {
		return word{}, errQuote
	}
	return word{text[:at], out.String()}, nil
}

// unescaped decodes the escape at the beginning of a text, and returns its length.
func unescaped(text string, rules wordRules) (value string, length int, err error) {
	if rules == variableWords {
		return text[1:min(2, len(text))], min(2, len(text)), nil
	}
	value, length = escape(text)
	if length == 0 && rules == assignmentWords {
		return "", 0, errEscape
	}
	if length == 0 {
		length = min(2, len(text))
		value = text[:length]
	}
	return value, length, nil
}

// escape decodes the escape at the beginning of s, and returns its length: 0 if it is not in
// the table of systemd.syntax(7), or stands for NUL. Go has the same escapes, but for \s, a space.
func escape(s string) (value string, length int) {
	if len(s) > 1 && strings.IndexByte(`"'s`, s[1]) >= 0 {
		return strings.Replace(s[1:2], "s", " ", 1), 2
	}
	char, multibyte, rest, err := strconv.UnquoteChar(s, 0)
	switch {
	case err != nil || char == 0:
		return "", 0
	case multibyte:
		return string(char), len(s) - len(rest)
	}
	return string([]byte{byte(char)}), len(s) - len(rest)
}
