package command

import (
	"maps"
	"os"
	"slices"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
)

// Flags take the name of a key file, never the private key itself. A private key in a flag's value is refused before any
// command runs. Otherwise, errors and logs would treat the key as a file name, and print it.

const privateKeyHint = "put the key in a file that only you can read, and pass the file name instead"

func refuseKeyInArguments(args []string) error {
	if slices.ContainsFunc(args, textfile.HasPrivateKey) {
		return fail.WithHint(fail.Usagef("the command line contains a private key"),
			privateKeyHint+"; remove the key from your shell history")
	}
	return nil
}

func refuseKeyInVariables(flags map[string]bool) error {
	for _, flag := range slices.Sorted(maps.Keys(flags)) {
		for _, name := range cmdline.Env(flag) {
			if textfile.HasPrivateKey(os.Getenv(name)) {
				return fail.WithHint(fail.Usagef("%s contains a private key", name), privateKeyHint)
			}
		}
	}
	return nil
}
