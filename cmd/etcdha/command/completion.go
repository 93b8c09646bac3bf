package command

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// completionFlag is the last argument of a shell's completion request. urfave/cli handles it.
const completionFlag = "--generate-bash-completion"

// bashCompletion asks the binary for the completions, so that they are always up to date. It sets $SHELL because
// urfave/cli adds a description to each command if $SHELL is zsh.
const bashCompletion = `_etcdha() {
  local cur="${COMP_WORDS[COMP_CWORD]}"
  local words=("${COMP_WORDS[@]:0:COMP_CWORD}")
  if [[ "$cur" == -* ]]; then words+=("$cur"); fi
  COMPREPLY=($(compgen -W "$(SHELL=bash "${words[@]}" ` + completionFlag + ` 2>/dev/null)" -- "$cur"))
  if [[ ${#COMPREPLY[@]} -eq 0 ]]; then COMPREPLY=($(compgen -f -- "$cur")); fi
}
complete -o filenames -F _etcdha etcdha
`

// zshCompletion is the completion script for zsh. It works both as the file _etcdha in $fpath, and when sourced after compinit.
const zshCompletion = `#compdef etcdha
_etcdha() {
  local -a typed=("${(@Q)words[1,CURRENT-1]}") found
  if [[ $PREFIX == -* ]]; then typed+=("$PREFIX"); fi
  found=(${(f)"$(SHELL=zsh "${typed[@]}" ` + completionFlag + ` 2>/dev/null)"})
  _describe etcdha found || _files
}
if [[ $funcstack[1] == _etcdha ]]; then _etcdha "$@"; else compdef _etcdha etcdha; fi
`

func completionCommand() *cli.Command {
	return &cli.Command{
		Name:  "completion",
		Usage: "print the completion script for bash, zsh or fish",
		UsageText: `source <(etcdha completion bash)
etcdha completion fish > ~/.config/fish/completions/etcdha.fish`,
		ArgsUsage: "SHELL",
		Action: func(c *cli.Context) error {
			var script string
			switch shell := c.Args().First(); shell {
			case "bash":
				script = bashCompletion
			case "zsh":
				script = zshCompletion
			case "fish":
				var err error
				if script, err = c.App.ToFishCompletion(); err != nil {
					return err
				}
			default:
				return fail.WithHint(fail.Usagef("no completion for shell %q: use bash, zsh or fish", shell),
					"%s", advice.Command("source <(etcdha completion bash)"))
			}

			_, err := fmt.Fprint(console.DataWriter(c.App.Writer), script)
			return err
		},
	}
}
