// Package shell writes and edits commands that a person pastes into a shell.
package shell

import (
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// Block formats commands as indented lines joined with &&, so that a failure stops the later commands. A command must not
// end with a comment or a here-document.
//
// Block avoids set -e, which would exit the user's shell. It also avoids a subshell, which would lose the variables.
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
