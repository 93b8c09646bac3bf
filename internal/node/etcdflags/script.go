package etcdflags

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/etcdha/etcdha/internal/node/systemdunit"
	"github.com/etcdha/etcdha/internal/textfile"
)

// ShowsEtcd reports whether a unit's name or files show that it runs etcd. Any other unit is known only from its process, or from
// [UnitRecord].
func (s *Setup) ShowsEtcd() bool {
	if s.Name == mainName || s.startsServer() {
		return true
	}

	return !s.isJob() && scriptStartsServer(s.script())
}

// isJob reports whether a unit is meant to end. It may run a temporary etcd, as for the test of a backup.
func (s *Setup) isJob() bool {
	hasTimer := systemdunit.Host{FS: s.host}.Find(s.Name+".timer") != ""
	return s.Unit == nil || s.Unit.Setting("Type") == "oneshot" || hasTimer
}

// script returns the text that a shell runs for the unit: the argument of sh -c, or the content of a wrapper script.
func (s *Setup) script() string {
	command := s.command
	if len(command) > 1 && isShell(command[0]) {
		if scriptOption.MatchString(command[1]) {
			return strings.Join(command[2:], " ")
		}
		command = command[1:]
	}

	if len(command) == 0 || s.InContainer() || !textfile.IsScript(s.host, command[0]) {
		return ""
	}
	file, _ := systemdunit.Host{FS: s.host}.Read(command[0]) // an unreadable script shows nothing
	return file.Text
}

func isShell(program string) bool {
	return slices.Contains([]string{"sh", "bash", "dash", "ash", "ksh", "zsh", "busybox"}, path.Base(program))
}

// scriptStartsServer reports whether a shell script runs the etcd server in the foreground.
func scriptStartsServer(script string) (starts bool) {
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		return false
	}

	syntax.Walk(file, func(node syntax.Node) bool {
		switch node := node.(type) {
		case *syntax.Stmt:
			return !node.Background // a job may start a temporary etcd, as for the test of a backup
		case *syntax.CallExpr:
			starts = starts || isServer(wordsOf(script, node))
			return false
		}
		return true
	})
	return starts
}

// wordsOf returns the program and the arguments of a command in a script, without quotes and without a leading exec.
func wordsOf(script string, call *syntax.CallExpr) (words []string) {
	for _, arg := range call.Args {
		word := strings.Trim(script[arg.Pos().Offset():arg.End().Offset()], `"'`)
		if word != "exec" || len(words) > 0 {
			words = append(words, word)
		}
	}
	return words
}

// isServer reports whether a command line is that of the etcd server, rather than of a script, a client or a proxy.
func isServer(command []string) bool {
	servesNothing := func(word string) bool { return word == "gateway" || word == "grpc-proxy" || word == "--version" }
	return len(command) > 0 && path.Base(command[0]) == "etcd" && !slices.ContainsFunc(command, servesNothing)
}

// The variables and the flags that decide where etcd has its data.
var (
	dataVariable = regexp.MustCompile(`^ETCD_(DATA_DIR|WAL_DIR|CONFIG_FILE)=`)
	dataFlag     = regexp.MustCompile(`(^|[\s"'=(])--?(data-dir|wal-dir|config-file)\b`)
)

// scriptSetsData reports whether the unit's script tells etcd where its data is, in a way that the unit's settings do not show.
func (s *Setup) scriptSetsData() (sets bool) {
	script := s.script()
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		return false
	}

	isInline := strings.HasSuffix(strings.Join(s.command, " "), script) // the flags after sh -c are among the unit's settings
	for node := range syntax.Preorder(file) {
		switch node := node.(type) {
		case *syntax.Assign:
			text := script[node.Pos().Offset():node.End().Offset()]
			addsFlag := !isInline && dataFlag.MatchString(text)
			sets = sets || addsFlag || dataVariable.MatchString(text)
		case *syntax.CallExpr:
			words := wordsOf(script, node)
			addsFlag := !isInline && slices.ContainsFunc(words, dataFlag.MatchString) && !isTool(words[0])
			sets = sets || addsFlag || slices.ContainsFunc(words, dataVariable.MatchString)
		}
	}
	return sets
}

// isTool reports whether a program takes --data-dir without being the server.
func isTool(program string) bool {
	return slices.Contains([]string{"etcdctl", "etcdutl", "etcdha"}, path.Base(program))
}

// hasLauncher reports whether a unit starts etcd on the host through a script or a program that could add settings.
func (s *Setup) hasLauncher() bool {
	if s.Unit == nil || s.InContainer() {
		return false
	}
	return !s.showsCommandLine() || textfile.IsScript(s.host, s.Binary())
}

// hidesSettings reports whether a unit starts a script that chooses the data directory, or that gets none of the settings that
// describe a member.
func (s *Setup) hidesSettings() bool {
	if s.Unit == nil || s.Unknown != nil || s.InContainer() {
		return false
	}

	isSet := func(name string) bool { return s.Value(name) != "" }
	describesMember := slices.ContainsFunc([]string{"name", "data-dir", "config-file", initialCluster}, isSet)
	return s.hidesData || !s.showsCommandLine() && !describesMember
}
