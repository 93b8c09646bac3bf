// Package pasted checks and runs the blocks of commands that a person pastes from a page or a runbook. CONTRIBUTING.md describes
// the form of these blocks.
package pasted

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// Script runs blocks as a person does: in one shell without -e, until a block fails. It ends with the status of that block.
func Script(blocks ...string) string {
	return "set +e\n{\n" + strings.Join(blocks, "\n} && {\n") + "\n}\n"
}

var (
	// codeBlock matches a fenced or indented block. An empty line does not end an indented block.
	codeBlock = regexp.MustCompile("(?m)^ *```(\\w*).*\n((?s:.*?))^ *```$|^\n((?: {4}.*\n)(?:\n* {4}.*\n)*)")
	// commandLine recognizes shell commands in an indented block, which does not name its language.
	commandLine = regexp.MustCompile(`(?m)^[({ ]{0,2}(?:\w+=|\S+\.sh\b|(?:\S*bin/\S+|etcd(?:ha|utl)|\w+ctl|kubeadm|k[03]s|rke2|oc|helm|` +
		`ansible\S*|docker|age\S*|openssl|ssh\S*|scp|curl|git|go|make|sudo|export|cd|cp|mv|rm|mkdir|install|tar|cat|echo|sed|dpkg|rpm) )`)
	// notForPasting matches the start of a transcript, a systemd unit, or a table of commands.
	notForPasting = regexp.MustCompile(`^(?:\$ |\[\w+\]\n|etcdha [a-z ]+ {3}[a-z])`)
	// needsInput matches commands that fail without input. This matters because a pipe has the status of its last command.
	needsInput = regexp.MustCompile(`^(?:kubectl .*(?:apply|create) |grep |sha256sum (?:-c|--check)|.*\btar -(?:x|-extract))`)
)

// Check returns an error for each block of a Markdown text in which a line can run after an earlier one has failed.
func Check(markdown string) error {
	var errs []error
	for _, match := range codeBlock.FindAllStringSubmatch(markdown, -1) {
		language, text := match[1], match[2]+match[3]
		indent := text[:len(text)-len(strings.TrimLeft(text, " "))]
		text = strings.ReplaceAll("\n"+text, "\n"+indent, "\n")[1:]
		hasCommands := language == "" && commandLine.MatchString(text) && !notForPasting.MatchString(text)
		if hasCommands || language == "sh" || language == "bash" {
			if err := block(text).check(); err != nil {
				errs = append(errs, fmt.Errorf("%w, in:\n%s", err, text))
			}
		}
	}
	return errors.Join(errs...)
}

type block string

func (b block) check() error {
	file, err := syntax.NewParser(syntax.KeepComments(true)).Parse(strings.NewReader(string(b)), "")
	if err != nil {
		return err
	}
	if len(file.Stmts) > 1 && !slices.ContainsFunc(file.Stmts, lacksComment) {
		return nil // independent examples
	}
	return b.checkList(file.Stmts, true)
}

func lacksComment(s *syntax.Stmt) bool {
	return !slices.ContainsFunc(s.Comments, func(c syntax.Comment) bool { return c.Pos().After(s.Pos()) })
}

func (b block) text(n syntax.Node) string { return string(b[n.Pos().Offset():n.End().Offset()]) }

// checkList checks commands that run whatever the status of the previous one is. isLast means that nothing follows the list.
func (b block) checkList(list []*syntax.Stmt, isLast bool) error {
	for i, s := range list {
		if i == len(list)-1 {
			return b.checkCommand(s, isLast)
		}
		if !b.cannotFail(s) {
			return fmt.Errorf("no && after %q", b.text(s))
		}
	}
	return nil
}

// cannotFail reports whether a command only sets variables.
func (b block) cannotFail(s *syntax.Stmt) bool {
	call, isCall := s.Cmd.(*syntax.CallExpr)
	_, isExport := s.Cmd.(*syntax.DeclClause)
	assigns := isExport || isCall && len(call.Args) == 0
	return assigns && !strings.Contains(b.text(s), "$(")
}

func (b block) checkCommand(s *syntax.Stmt, isLast bool) error {
	switch c := s.Cmd.(type) {
	case *syntax.BinaryCmd:
		return b.checkPair(c, isLast)
	case *syntax.Block:
		return b.checkList(c.Stmts, isLast)
	case *syntax.IfClause:
		var err error
		for ; c != nil; c = c.Else {
			err = errors.Join(err, b.checkList(c.Then, isLast))
		}
		return err
	case *syntax.Subshell:
		// Accept a loop that exits at the first failure, and a retry loop that fails after its last try.
		if text := b.text(c); strings.HasSuffix(text, "|| exit; done)") || strings.HasSuffix(text, "; false)") {
			return nil
		}
		return b.checkList(c.Stmts, isLast)
	case *syntax.ForClause:
		return errors.New("a loop goes on after a failure: write (for ...; do ... || exit; done)")
	case *syntax.CallExpr:
		if text := b.text(c); strings.HasPrefix(text, "exit") || strings.HasPrefix(text, "set -e") {
			return fmt.Errorf("%q can end the user's shell", text)
		}
	}
	return nil
}

func (b block) checkPair(c *syntax.BinaryCmd, isLast bool) error {
	left, isPair := c.X.Cmd.(*syntax.BinaryCmd)
	switch {
	case c.Op == syntax.AndStmt:
		return errors.Join(b.checkCommand(c.X, false), b.checkCommand(c.Y, isLast))
	case c.Op == syntax.OrStmt && isPair && left.Op == syntax.AndStmt:
		return fmt.Errorf("%q runs after any earlier failure: write { a || b; }", b.text(c.Y))
	case c.Op == syntax.OrStmt:
		return b.checkCommand(c.Y, isLast)
	case !isLast && !needsInput.MatchString(b.text(c.Y)):
		return fmt.Errorf("a pipe hides a failure of %q", b.text(c.X))
	}
	return nil
}
