// Package shell writes commands that a person pastes into a shell.
package shell

import (
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// Block returns commands as indented lines, joined with &&, so that a failure keeps the later commands from running.
// set -e would end the user's shell, and a subshell would lose the variables. A command must not end with a comment or a here-document.
func Block(commands ...string) string {
	const indent = "    "
	var block strings.Builder
	for i, command := range commands {
		if len(commands) > 1 && needsBraces(command) {
			command = "{ " + command + "; }"
		}
		if i < len(commands)-1 {
			command += " &&"
		}
		block.WriteString(indent + strings.ReplaceAll(command, "\n", "\n"+indent) + "\n")
	}
	return block.String()
}

// needsBraces reports whether a part of the command could run after an earlier failure, as c does in "a && b || c".
func needsBraces(command string) bool {
	file, err := syntax.NewParser().Parse(strings.NewReader(command), "")
	return err != nil || len(file.Stmts) != 1 || hasOr(file.Stmts[0])
}

func hasOr(s *syntax.Stmt) bool {
	list, isList := s.Cmd.(*syntax.BinaryCmd)
	return isList && (list.Op == syntax.OrStmt || hasOr(list.X))
}
