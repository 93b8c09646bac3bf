package systemdunit

import (
	"errors"
	"strconv"
	"strings"
)

// whitespace is the set of bytes that systemd calls WHITESPACE.
const whitespace = " \t\n\r"

// wordRules selects one of systemd's ways to split a text into words. In every variant, quotes may begin and end inside
// a word, and backslashes also work in single quotes.
type wordRules int

const (
	// commandWords splits the value of ExecStart= (see QUOTING in systemd.syntax(7)). An unknown escape stays unchanged.
	commandWords wordRules = iota

	// assignmentWords splits Environment=. An unknown escape is an error.
	assignmentWords

	// variableWords splits the value of a variable that is written as the word $VAR. A backslash escapes any byte, and
	// an unclosed quote extends to the end of the text.
	variableWords
)

var (
	errQuote  = errors.New("a quote is not closed")
	errEscape = errors.New("unknown escape sequence")
)

// Fields splits a text at unquoted whitespace, as systemd splits the value of $VAR.
func Fields(text string) []string {
	all, _ := splitWords(text, variableWords) // variableWords accepts any input
	return all
}

// Quote quotes text as a single word for ExecStart=, so that systemd expands nothing in it.
func Quote(text string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_=/:.,@+"
	if text != "" && strings.Trim(text, plain) == "" {
		return text
	}
	return strings.NewReplacer("$", "$$", "%", "%%").Replace(strconv.Quote(text))
}

// splitWords splits a text into words. On error, it also returns the words parsed so far.
func splitWords(text string, rules wordRules) ([]string, error) {
	var all []string
	for text = strings.TrimLeft(text, whitespace); text != ""; {
		w, err := firstWord(text, rules)
		if err != nil {
			return all, err
		}
		all = append(all, w.text)
		text = strings.TrimLeft(text[len(w.raw):], whitespace)
	}
	return all, nil
}

// word is one parsed word. raw is the word as written, and text is the word with quotes and escapes decoded.
type word struct{ raw, text string }

// firstWord returns the word at the beginning of a text.
func firstWord(text string, rules wordRules) (word, error) {
	var out strings.Builder
	quote := byte(0)
	at := 0
	for ; at < len(text); at++ {
		c := text[at]
		if quote == 0 && strings.IndexByte(whitespace, c) >= 0 {
			break
		}

		switch {
		case c == '\\':
			value, length, err := unescape(text[at:], rules)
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

// unescape decodes the escape at the beginning of a text, and returns its length.
func unescape(text string, rules wordRules) (value string, length int, err error) {
	if rules == variableWords {
		return text[1:min(2, len(text))], min(2, len(text)), nil
	}

	value, length = decodeEscape(text)
	if length == 0 && rules == assignmentWords {
		return "", 0, errEscape
	}
	if length == 0 {
		length = min(2, len(text))
		value = text[:length]
	}
	return value, length, nil
}

// decodeEscape decodes the escape sequence at the beginning of s. length is 0 if the sequence is not listed in
// systemd.syntax(7), or stands for NUL. systemd's escapes are the same as Go's, plus \s for a space.
func decodeEscape(s string) (value string, length int) {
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
