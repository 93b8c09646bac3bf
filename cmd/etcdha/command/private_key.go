package command

import (
	"maps"
	"os"
	"regexp"
	"slices"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
)

// No flag takes a private key itself. Errors and logs would repeat it as the name of a file, so it is refused before any command runs.

// privateKey matches the beginning of an identity of age, and of a private key in PEM, also after a shell has split it into words.
var privateKey = regexp.MustCompile(`(?i:AGE-SECRET-KEY-(PQ-)?1[0-9A-Z]{16})|AGE-PLUGIN-\S+-1|PRIVATE KEY-----|^KEY-----`)

const privateKeyHint = "put the key into a file that only you can read, and give the name of that file"

func refuseKeyInArguments(args []string) error {
	if slices.ContainsFunc(args, privateKey.MatchString) {
		return fail.WithHint(fail.Usagef("the command line contains a private key"), privateKeyHint+"; remove it from the history of the shell")
	}
	return nil
}

func refuseKeyInVariables(flags map[string]bool) error {
	for _, flag := range slices.Sorted(maps.Keys(flags)) {
		for _, name := range cmdline.Env(flag) {
			if privateKey.MatchString(os.Getenv(name)) {
				return fail.WithHint(fail.Usagef("%s contains a private key", name), privateKeyHint)
			}
		}
	}
	return nil
}
