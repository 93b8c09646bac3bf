package command

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
	"mvdan.cc/sh/v3/syntax"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
)

// This file checks the commands, flags and variables that the manual mentions. Other tests run its examples.
//
// A sentence often has only a part of a command, such as a flag without its value. So unlike TestPrintedCommandsCanBePasted,
// these tests check only the names.

// flagsOfOthers has the flags of etcd, Kubernetes and other programs that the manual mentions without their command.
const flagsOfOthers = `
advertise-client-url anonymous-auth api-versions apiserver-bind-port auth-jwt-token auth-token cert-dir client-ca-file
client-crl-file cluster-init config-file cri-socket election-timeout enable-worker endpoint-reconciler-type
etcd-compaction-interval etcd-servers-overrides force-new-cluster goaway-chance ignore-preflight-errors
initial-cluster-state limit max-wals secrets-encryption skip-phases tags token-file`

// deliberateMistake is the flag with which command-line.md shows a hint.
const deliberateMistake = "--stroe"

func TestCommandsInTheManualExist(t *testing.T) {
	app := newApp("")

	for _, page := range manual.Pages(t) {
		for _, code := range codeOf(t, page) {
			calls, err := callsIn(app, code)
			if err != nil {
				t.Errorf("%s: %s\n  %v", page, code, err)
			}

			for _, args := range calls {
				if err := checkCall(app, args); err != nil {
					t.Errorf("%s: etcdha %s\n  %v", page, strings.Join(args, " "), err)
				}
			}
		}
	}
}

func TestWrongCommandsAreNoticed(t *testing.T) {
	app := newApp("")

	for code, isRight := range map[string]bool{
		"etcdha snapshot prune --keep-last 3 | tee a.txt": true,
		"member add --ssh":                                true,
		"etcdha COMMAND --help":                           true,
		"etcdha snapshot prune --store":                   true,
		"etcdha snapshot prun":                            false,
		"cd / && sudo /usr/bin/etcdha snapshot list --no": false,
		"storage check --dry-run":                         false,
	} {
		calls, err := callsIn(app, code)
		if err != nil || len(calls) != 1 {
			t.Fatalf("%s: got the calls %q, %v", code, calls, err)
		}

		if err := checkCall(app, calls[0]); (err == nil) != isRight {
			t.Errorf("%s: got %v", code, err)
		}
	}
}

func TestFlagsInTheManualExist(t *testing.T) {
	known := cmdline.FlagsBelow(&cli.Command{Subcommands: newApp("").Commands})
	others := strings.Fields(flagsOfOthers)
	unused := slices.Clone(others)

	for _, page := range manual.Pages(t) {
		for _, name := range flagsWithoutCommand(codeOf(t, page)) {
			if _, isOurs := known[name]; !isOurs && !slices.Contains(others, name) {
				t.Errorf("%s: no command has --%s; if another program has it, add it to flagsOfOthers", page, name)
			}
			unused = slices.DeleteFunc(unused, func(other string) bool { return other == name })
		}
	}

	if len(unused) > 0 {
		t.Errorf("flagsOfOthers has flags that no page mentions: %v", unused)
	}
}

// wholeFlag matches a flag with or without a value, but not a pattern such as --keep-...
var wholeFlag = regexp.MustCompile(`^--([a-z0-9-]*[a-z0-9])(=|$)`)

// flagsWithoutCommand returns the names of the flags in each piece of code that begins with a flag.
func flagsWithoutCommand(code []string) (names []string) {
	for _, piece := range code {
		if !strings.HasPrefix(piece, "--") {
			continue
		}

		for word := range strings.FieldsSeq(piece) {
			if match := wholeFlag.FindStringSubmatch(word); match != nil {
				names = append(names, match[1])
			}
		}
	}
	return names
}

func TestVariablesInTheManualExist(t *testing.T) {
	var known []string
	cmdline.Walk(newApp("").Commands, func(c *cli.Command) {
		for _, f := range c.Flags {
			if documented, ok := f.(cli.DocGenerationFlag); ok {
				known = append(known, documented.GetEnvVars()...)
			}
		}
	})

	variable := regexp.MustCompile(`\bETCDHA(_[A-Z0-9]+)+\b`)
	for _, page := range manual.Pages(t) {
		for _, name := range variable.FindAllString(strings.Join(codeOf(t, page), "\n"), -1) {
			if !slices.Contains(known, name) {
				t.Errorf("%s: no flag has the variable %s", page, name)
			}
		}
	}
}

// codeOf returns the spans of a page, its shell blocks, and the commands of its examples.
func codeOf(t *testing.T, page string) []string {
	t.Helper()
	code, err := manual.Spans(page)
	expect.NoError(t, err)

	blocks, err := manual.Read(page)
	expect.NoError(t, err)

	for _, b := range blocks {
		switch b.Language {
		case "sh":
			code = append(code, b.Text)
		case "console":
			for _, example := range b.Examples() {
				code = append(code, example.Command)
			}
		}
	}
	return code
}

// callsIn returns the arguments of each call of etcdha in a piece of code. The manual often omits the name of the program, as in
// "member add --ssh".
func callsIn(app *cli.App, code string) (calls [][]string, err error) {
	first, rest, _ := strings.Cut(code, " ")
	if find(app.Commands, first) != nil && rest != "" {
		code = "etcdha " + code
	}
	if !strings.Contains(code, "etcdha ") {
		return nil, nil
	}

	parsed, err := syntax.NewParser().Parse(strings.NewReader(code), "")
	if err != nil {
		return nil, err
	}

	syntax.Walk(parsed, func(node syntax.Node) bool {
		call, ok := node.(*syntax.CallExpr)
		if !ok {
			return true
		}

		var words []string
		for _, word := range call.Args {
			words = append(words, code[word.Pos().Offset():word.End().Offset()])
		}
		if args, found := argsOfEtcdha(words); found {
			calls = append(calls, args)
		}
		return true
	})
	return calls, nil
}

// argsOfEtcdha returns the words after etcdha, if it is the command or follows sudo or "--". Elsewhere, the name is that of a
// service, a user or a package.
func argsOfEtcdha(words []string) (args []string, found bool) {
	for i, word := range words {
		isCommand := i == 0 || words[i-1] == "sudo" || words[i-1] == "--"
		if isCommand && (word == "etcdha" || strings.HasSuffix(word, "/etcdha")) {
			return words[i+1:], true
		}
	}
	return nil, false
}

// checkCall returns an error unless the command exists and has the flags. A sentence may omit their values.
func checkCall(app *cli.App, args []string) error {
	if slices.Contains(args, "COMMAND") || slices.Contains(args, deliberateMistake) {
		return nil
	}

	a, err := splitArgs(app, args)
	if err != nil {
		return err
	}

	withoutSubcommands := &cli.Command{Flags: a.command.Flags}
	own := cmdline.FlagsBelow(withoutSubcommands)
	for name := range a.given {
		if _, ok := own[name]; !ok {
			return cmdline.UnknownFlag(a.command, name)
		}
	}
	return nil
}
