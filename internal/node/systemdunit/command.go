package systemdunit

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Command is one command line of ExecStart=.
type Command struct {
	File    File // has the setting
	Line    int
	Program string
	Words   []string // arguments from the process name on; variables are not replaced yet

	renamed bool // the process gets another name than the program
	literal bool // variables are never replaced
}

// commandsOf parses an ExecStart= like config_parse_exec() in systemd's load-fragment.c. A
// semicolon that is a word of its own separates two commands.
func (s *Service) commandsOf(start setting) ([]Command, error) {
	var all []Command
	begun := false // the last command may have more words
	for text := start.value; text != ""; {
		w, err := firstWord(text, commandWords)
		if err != nil {
			return all, err
		}
		text = strings.TrimLeft(text[len(w.raw):], blank)
		switch {
		case begun && w.raw == ";":
			begun = false
		case begun && w.raw == `\;`:
			last := &all[len(all)-1]
			last.Words = append(last.Words, ";")
		case begun:
			last := &all[len(all)-1]
			last.Words = append(last.Words, s.resolve(w.text))
		case w.text != ";":
			first, err := program(w.text)
			if err != nil {
				return all, err
			}
			first.File, first.Line, first.Program = start.src, start.line, s.resolve(first.Program)
			if !first.renamed {
				first.Words = []string{first.Program}
			}
			all, begun = append(all, first), true
		}
	}
	return all, nil
}

// program removes the prefixes of the first word: systemd.service(5), table "Special executable
// prefixes".
func program(word string) (Command, error) {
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
	if strings.IndexByte("/%", word[n]) < 0 && !isName(word[n]) {
		return c, fmt.Errorf("ExecStart= has the unknown prefix %q", word[n])
	}
	c.Program = word[n:]
	return c, nil
}

// isName reports whether a byte can begin the name of a program.
func isName(b byte) bool {
	return b == '_' || b == '.' || b >= '0' && b <= '9' || b|0x20 >= 'a' && b|0x20 <= 'z'
}

// Expand replaces the variables in a command line like replace_env_argv() in systemd's
// env-util.c. variable returns the value of one, as [Variables.Value] does.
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
		// The rest of the word is the name, so "$A/b" is a variable that is not set.
		all = append(all, Fields(variable(word[1:]))...)
	}
	return all
}

// braced matches ${VAR} and an escaped dollar sign. Without a closing brace, the rest of the word stays unchanged.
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
