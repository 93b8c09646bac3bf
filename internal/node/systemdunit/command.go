package systemdunit

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Command is one command line of ExecStart=.
type Command struct {
	File    File // the unit or drop-in that defines the command
	Line    int
	Program string
	Words   []string // process name and arguments, with variables not yet expanded

	renamed bool // true if the prefix "@" sets a custom process name
	literal bool // true if the prefix ":" disables variable expansion
}

// commandsOf parses an ExecStart= like config_parse_exec() in systemd's load-fragment.c. A
// semicolon that is a word of its own separates two commands.
func (s *Service) commandsOf(start setting) ([]Command, error) {
	var all []Command
	inCommand := false // true while words are appended to the last command
	for text := start.value; text != ""; {
		w, err := firstWord(text, commandWords)
		if err != nil {
			return all, err
		}
		text = strings.TrimLeft(text[len(w.raw):], whitespace)

		switch {
		case inCommand && w.raw == ";":
			inCommand = false
		case inCommand && w.raw == `\;`:
			last := &all[len(all)-1]
			last.Words = append(last.Words, ";")
		case inCommand:
			last := &all[len(all)-1]
			last.Words = append(last.Words, s.resolve(w.text))
		case w.text != ";":
			first, err := parseProgram(w.text)
			if err != nil {
				return all, err
			}

			first.File = start.src
			first.Line = start.line
			first.Program = s.resolve(first.Program)
			if !first.renamed {
				first.Words = []string{first.Program}
			}
			all = append(all, first)
			inCommand = true
		}
	}

	return all, nil
}

// parseProgram splits the first word of a command into its prefixes and the program. See the table "Special executable
// prefixes" in systemd.service(5).
func parseProgram(word string) (Command, error) {
	var c Command
	n := 0
	for ; n < len(word) && strings.IndexByte("-@:+!", word[n]) >= 0; n++ {
		switch word[n] {
		case '@':
			c.renamed = true
		case ':':
			c.literal = true
		}
	}

	if n == len(word) {
		return c, errors.New("ExecStart= has no program")
	}
	if strings.IndexByte("/%", word[n]) < 0 && !isNameStart(word[n]) {
		return c, fmt.Errorf("ExecStart= has the unknown prefix %q", word[n])
	}

	c.Program = word[n:]
	return c, nil
}

// isNameStart reports whether a byte can begin the name of a program.
func isNameStart(b byte) bool {
	isPunctuation := b == '_' || b == '.'
	isDigit := b >= '0' && b <= '9'
	isLetter := b|0x20 >= 'a' && b|0x20 <= 'z'
	return isPunctuation || isDigit || isLetter
}

// Expand expands the variables in a command line, like replace_env_argv() in systemd's env-util.c. The function
// variable looks up a value, as [Variables.Value] does.
func (c Command) Expand(variable func(name string) string) []string {
	if c.literal {
		return c.Words
	}

	var all []string
	for _, word := range c.Words {
		if !strings.HasPrefix(word, "$") || strings.HasPrefix(word, "${") || strings.HasPrefix(word, "$$") {
			all = append(all, expandBraces(word, variable))
			continue
		}
		// Everything after the dollar sign is the variable's name, so "$A/b" refers to an unset variable named "A/b".
		all = append(all, Fields(variable(word[1:]))...)
	}
	return all
}

// braced matches ${VAR} and the escaped dollar sign $$. It also matches a "${" without a closing brace up to the end of
// the word, so that this text is left unchanged.
var braced = regexp.MustCompile(`\$\$|\$\{[^}:]*(\}|$)`)

// expandBraces replaces ${VAR} and $$ in a word. systemd supports neither "${VAR:-x}" nor "$VAR"
// inside a word, so they stay unchanged.
func expandBraces(word string, variable func(name string) string) string {
	return braced.ReplaceAllStringFunc(word, func(found string) string {
		name, closed := strings.CutSuffix(found, "}")
		switch {
		case found == "$$":
			return "$"
		case closed:
			return variable(name[len("${"):])
		}
		return found
	})
}
