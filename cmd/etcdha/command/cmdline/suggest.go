package cmdline

import (
	"cmp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	"github.com/xrash/smetrics"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// synonyms maps command names from restic, Velero and other tools to etcdha's commands.
var synonyms = map[string][]string{
	"backup": {"save"}, "create": {"save"}, "take": {"save"},
	"backups": {"list"}, "snapshots": {"list"}, "ls": {"list"},
	"check": {"verify"}, "test": {"rehearse"}, "describe": {"inspect"}, "stats": {"inspect"},
	"forget": {"prune", "delete"}, "rm": {"delete", "remove"}, "remove": {"delete"}, "delete": {"remove"},
	"download": {"get"}, "dump": {"extract"}, "logs": {"log"}, "tag": {"hold"},
	"schedule": {"init", "daemon"}, "install": {"init"}, "setup": {"init"}, "server": {"daemon"},
	"store": {"storage"}, "repo": {"storage"}, "backup-location": {"storage"},
}

// maxSuggestions keeps a hint to one line.
const maxSuggestions = 3

// UnknownCommand returns the error for a word that is not one of the commands of a group. The hint suggests similar
// commands, which may also come from other groups.
func UnknownCommand(app *cli.App, group string, commands []*cli.Command, word string) error {
	var similar []advice.Hint
	for _, path := range suggest(app, group, commands, word) {
		similar = append(similar, advice.Command(path).Hint())
	}
	return fail.WithHint(fail.Usagef("unknown command %q", word), "%s%s lists the commands", didYouMean(similar), HelpOf(group))
}

// HelpOf returns the line that shows the help of a command, such as "etcdha snapshot".
func HelpOf(command string) advice.Command { return advice.Command(command + " --help") }

// didYouMean returns the question with which a hint begins, or an empty hint without suggestions.
func didYouMean(found []advice.Hint) advice.Hint {
	if len(found) == 0 {
		return advice.Hint{}
	}
	return advice.Hintf("did you mean %s? ", advice.Join(", or ", found[:min(len(found), maxSuggestions)]...))
}

// suggest returns the commands that the user may have meant by word. It prefers the closest spelling, and then commands
// in the same group.
func suggest(app *cli.App, group string, commands []*cli.Command, word string) []string {
	near := paths(group, commands)
	all := paths(app.Name, app.VisibleCommands())
	// Allow more and more typos. Two swapped letters count as two.
	for typos := range max(1, len(word)/2) + 1 {
		for _, candidates := range [][]string{near[:len(commands)], near, all} {
			found := slices.DeleteFunc(slices.Clone(candidates), func(path string) bool {
				name := path[strings.LastIndexByte(path, ' ')+1:]
				return !slices.Contains(synonyms[word], name) && smetrics.WagnerFischer(word, name, 1, 1, 1) > typos
			})
			if len(found) > 0 {
				return found
			}
		}
	}
	return nil
}

// paths returns the full names of the commands, followed by the full names of their subcommands.
func paths(parent string, commands []*cli.Command) []string {
	var own, below []string
	for _, c := range commands {
		path := cmp.Or(c.HelpName, parent+" "+c.Name) // topics have a HelpName
		own = append(own, path)
		below = append(below, paths(path, c.VisibleCommands())...)
	}
	return append(own, below...)
}
