package etcdservers

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// shells lists the programs that are recognized as shells in a command such as "sh -c SCRIPT".
var shells = []string{"sh", "bash", "dash", "ash"}

// shellScript returns the argument of sh -c, and the words after it. ok is false if the
// command is not such a shell.
func shellScript(words []string) (script string, rest []string, ok bool) {
	if len(words) > 0 && path.Base(words[0]) == "busybox" {
		words = words[1:]
	}
	if len(words) == 0 || !slices.Contains(shells, path.Base(words[0])) {
		return "", nil, false
	}

	hasCommandOption := false
	for i := 1; i < len(words); i++ {
		option := words[i]
		if !strings.HasPrefix(option, "-") && !strings.HasPrefix(option, "+") {
			return option, words[i+1:], hasCommandOption
		}

		if !strings.HasPrefix(option, "--") {
			hasCommandOption = hasCommandOption || strings.Contains(option, "c")
			if strings.HasSuffix(option, "o") { // skip the option's argument, as in -o pipefail
				i++
			}
		}
	}

	return "", nil, false
}

// readCommandLine splits a shell script into words. The script must be a single command, with optional redirections.
func readCommandLine(script string, env environment) ([]string, error) {
	if strings.Contains(script, "\r") {
		return nil, errors.New("the shell command has Windows line endings")
	}

	parsed, err := syntax.NewParser(syntax.Variant(syntax.LangBash)).Parse(strings.NewReader(script), "")
	if err != nil {
		return nil, fmt.Errorf("the shell command cannot be parsed: %w", err)
	}

	call := singleCommand(parsed)
	if call == nil {
		return nil, errors.New("is a shell script with more than one command")
	}

	var words []string
	for _, w := range call.Args {
		r := shellWord{script: script, env: env}
		if err := r.read(w.Parts, false); err != nil {
			return nil, fmt.Errorf("%w: %s", err, script[w.Pos().Offset():w.End().Offset()])
		}
		words = append(words, r.text.String())
	}

	if len(words) > 0 && words[0] == "exec" {
		words = words[1:]
	}
	if len(words) == 0 {
		return nil, errors.New("found no program name in the shell command")
	}
	return words, nil
}

// singleCommand returns the script's command, or nil unless the script consists of exactly one simple command.
func singleCommand(script *syntax.File) *syntax.CallExpr {
	if len(script.Stmts) != 1 {
		return nil
	}

	s := script.Stmts[0]
	call, ok := s.Cmd.(*syntax.CallExpr)
	isPlain := !s.Negated && !s.Background && !s.Coprocess
	if !ok || !isPlain {
		return nil
	}
	return call
}

// shellWord evaluates one word of a shell command to the argument that the program receives.
type shellWord struct {
	script string
	env    environment
	text   strings.Builder
}

func (w *shellWord) read(parts []syntax.WordPart, quoted bool) error {
	for _, part := range parts {
		raw := w.script[part.Pos().Offset():part.End().Offset()]
		var err error
		switch p := part.(type) {
		case *syntax.Lit:
			w.text.WriteString(unquoted(raw, quoted))
		case *syntax.SglQuoted:
			w.text.WriteString(p.Value)
			err = checkQuotes(p.Dollar)
		case *syntax.DblQuoted:
			err = checkQuotes(p.Dollar)
			if err == nil {
				err = w.read(p.Parts, true)
			}
		default:
			err = w.expandVariable(raw, quoted)
		}

		if err != nil {
			return err
		}
	}

	return nil
}

// checkQuotes rejects the shell quoting forms $'...' and $"...". The argument says whether a dollar sign precedes the
// quote.
func checkQuotes(dollar bool) error {
	if dollar {
		return errors.New(`the quotes $'...' and $"..." are not supported`)
	}
	return nil
}

// escaped matches a backslash with the character after it.
var escaped = regexp.MustCompile(`(?s)\\.`)

// unquoted returns a text without the backslashes that the shell removes.
func unquoted(raw string, quoted bool) string {
	return escaped.ReplaceAllStringFunc(raw, func(found string) string {
		switch char := found[1:]; {
		case char == "\n":
			return ""
		case !quoted || strings.Contains("$`\"\\", char):
			return char
		}
		return found
	})
}

// expandVariable appends the value of $NAME or ${NAME} to the word. It refuses an unquoted value that a shell would
// split into several words.
//
// Only a shell can evaluate other expressions. They are kept verbatim in the values of flags other than --etcd-servers,
// and refused everywhere else.
func (w *shellWord) expandVariable(raw string, quoted bool) error {
	name := strings.TrimPrefix(raw, "$")
	if inner, ok := strings.CutPrefix(name, "{"); ok {
		name = strings.TrimSuffix(inner, "}")
	}

	if value, ok := w.env.known[name]; ok {
		if !quoted && strings.ContainsAny(value, " \t\n*?") {
			return errors.New("the shell would split the variable into several words")
		}
		w.text.WriteString(value)
		return nil
	}

	flag, _, ok := strings.Cut(w.text.String(), "=")
	if !ok || isFlag(flag) || !strings.HasPrefix(flag, "-") {
		return errors.New("etcdha cannot read the command line, because it contains an expression that only a shell can evaluate")
	}
	w.text.WriteString(raw)
	return nil
}
