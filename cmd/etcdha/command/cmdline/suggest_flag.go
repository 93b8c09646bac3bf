package cmdline

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	"github.com/xrash/smetrics"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// flagSynonyms maps flag names from other programs and other commands to the flags to suggest.
var flagSynonyms = map[string][]string{
	"repo": {"store"}, "r": {"store"}, "bucket": {"store"}, "storage": {"store"},
	"json": {"write-out"}, "yaml": {"write-out"}, "format": {"write-out"},
	"verbose": {"log-level"}, "v": {"log-level"}, "debug": {"log-level"}, "silent": {"quiet"}, "q": {"quiet"},
	"c": {"config"}, "f": {"file", "target"}, "n": {"dry-run"}, "y": {"apply"}, "yes": {"apply"},
	"timeout": {"wait"}, "period": {"interval"}, "revision": {"rev"}, "time": {"at"},
	"recipient": {"encrypt-to"}, "ca-file": {"cacert"}, "cert-file": {"cert"}, "key-file": {"key"},
	"encryption-provider-config": {"encryption-config"}, "initial-advertise-peer-urls": {"peer-urls"},
}

// minFlagPart is the minimum length of a partial flag name for which the full name is suggested.
const minFlagPart = 3

// UnknownFlag returns the error for a flag that a command does not have. It suggests similar flags.
func UnknownFlag(c *cli.Command, name string) error {
	flags := c.VisibleFlags()
	hint := advice.Hintf("%s lists the flags", HelpOf(c.HelpName))
	if isGroup := len(c.Flags) == 0; isGroup {
		hint = advice.Hintf("%s lists the commands", HelpOf(c.HelpName))
		if _, ok := FlagsBelow(c)[name]; ok {
			return fail.WithHint(fail.Usagef("%s needs a command", c.HelpName), "%s", hint)
		}
		Walk(c.Subcommands, func(below *cli.Command) { flags = append(flags, below.VisibleFlags()...) })
	}

	var similar []advice.Hint
	for _, flag := range suggestFlags(flags, name) {
		similar = append(similar, advice.Prose(flag))
	}
	return fail.WithHint(fail.Usagef("unknown flag %s", Dashed(name)), "%s%s", didYouMean(similar), hint)
}

// Dashed returns the name of a flag as the user types it.
func Dashed(name string) string {
	if len(name) == 1 {
		return "-" + name
	}
	return "--" + name
}

// suggestFlags returns flags similar to the typed name. It tries several rules, from strict to loose, and stops at the
// first rule that matches.
func suggestFlags(flags []cli.Flag, typed string) (found []string) {
	word := strings.ReplaceAll(strings.ToLower(typed), "_", "-")
	// within matches names that differ from the typed word by at most the given number of typos. Two swapped letters count
	// as two typos.
	within := func(typos int) func(string) bool {
		return func(name string) bool {
			return smetrics.WagnerFischer(word, name, 1, 1, 1) <= min(typos, (len(word)-1)/2)
		}
	}
	isSynonym := func(name string) bool { return slices.Contains(flagSynonyms[word], name) }
	hasPart := func(name string) bool { return len(word) >= minFlagPart && strings.Contains("-"+name, "-"+word) }
	isPart := func(name string) bool { return strings.HasPrefix(word, name+"-") }
	isShuffled := func(name string) bool { return slices.Equal(sortedLetters(word), sortedLetters(name)) }

	for _, matches := range []func(string) bool{isSynonym, isShuffled, within(1), hasPart, within(2), isPart} {
		for _, f := range flags {
			if name := Dashed(f.Names()[0]); slices.ContainsFunc(f.Names(), matches) && !slices.Contains(found, name) {
				found = append(found, name)
			}
		}
		if len(found) > 0 {
			break
		}
	}
	return found
}

func sortedLetters(word string) []byte { return slices.Sorted(slices.Values([]byte(word))) }
