package shell

import (
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/etcdha/etcdha/internal/advice"
)

// A Call is one call of etcdha in a command.
type Call struct {
	Variables string // assignments to put before the call, each followed by a space
	Args      string // what follows "etcdha ", as it is typed, without a redirection or a comment
	words     []string
}

// HasFlag reports whether the call has a long flag, with or without a value.
func (c Call) HasFlag(name string) bool {
	return slices.ContainsFunc(c.words, func(word string) bool { return word == "--"+name || strings.HasPrefix(word, "--"+name+"=") })
}

// EditCalls lets a function change each call of etcdha in a command. Invalid shell syntax has no calls.
func EditCalls(c advice.Command, edit func(*Call)) advice.Command {
	line := string(c)
	file, err := syntax.NewParser().Parse(strings.NewReader(line), "")
	if err != nil {
		return c
	}

	var edited strings.Builder
	copied := 0
	syntax.Walk(file, func(node syntax.Node) bool {
		words := etcdhaWords(node)
		if len(words) < 2 {
			return true
		}

		start, args, end := int(words[0].Pos().Offset()), int(words[1].Pos().Offset()), int(node.End().Offset())
		call := Call{Args: line[args:end]}
		for _, word := range words[1:] {
			call.words = append(call.words, line[word.Pos().Offset():word.End().Offset()])
		}
		edit(&call)

		edited.WriteString(line[copied:start] + call.Variables + line[start:args] + call.Args)
		copied = end
		return false
	})
	return advice.Command(edited.String() + line[copied:])
}

// etcdhaWords returns the words of a simple command from "etcdha" on, or nil. Another program, such as sudo, may come first.
func etcdhaWords(node syntax.Node) []*syntax.Word {
	call, ok := node.(*syntax.CallExpr)
	if !ok {
		return nil
	}

	for i, word := range call.Args {
		if path.Base(word.Lit()) == "etcdha" {
			return call.Args[i:]
		}
	}
	return nil
}
