package etcdservers

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/etcdha/etcdha/internal/node/systemdunit"
)

// listVariable matches the names of environment variables that hold the apiserver's server list. It does not match
// etcd's or flannel's variables.
var listVariable = regexp.MustCompile(`(?i)(^|_)ETCD_?SERVERS$`)

// readEnvironmentFile reads an environment file without its unit. Exactly one variable must hold the --etcd-servers
// flag or a bare server list.
func readEnvironmentFile(_ systemdunit.Host, src *source) (*File, error) {
	all, err := environmentOf(src)
	if err != nil {
		return nil, err
	}

	var found []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if holdsList(name, all[name].Value) {
			found = append(found, name)
		}
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("%s: %w", src.path, ErrNotFound)
	}

	f, err := readVariable(src, all[found[0]])
	if err == nil && len(found) > 1 {
		err = src.refuse(0, "several variables contain the server list",
			"pass the systemd unit that reads this file instead, so that etcdha can see which variable is used")
	}
	if err == nil {
		err = checkIsEnvironmentFile(src)
	}
	return f, err
}

// otherLanguage matches the extensions of other file formats that also have NAME=VALUE lines.
var otherLanguage = regexp.MustCompile(`\.(sh|tf|tfvars|toml|ini|hcl|py)$`)

// checkIsEnvironmentFile returns an error if a file's extension belongs to another format, or if a line is not an
// assignment. systemd would ignore such a line. But here no unit confirms that the file is an environment file, and the
// line suggests that it is not.
func checkIsEnvironmentFile(src *source) error {
	line := 0
	all, stray := systemdunit.Assignments(src.data)
	i := slices.IndexFunc(all, func(a systemdunit.Assignment) bool {
		name, _ := cutExport(a.Name)
		return !systemdunit.IsVariable(name)
	})

	switch {
	case otherLanguage.MatchString(src.path):
	case stray >= 0:
		line = src.line(stray)
	case i >= 0:
		line = src.line(all[i].At)
	default:
		return nil
	}
	return src.refuse(line, "is not a systemd environment file", "pass the unit that reads this file, or edit the file by hand")
}

// cutExport removes the shell's "export" prefix from a variable name, and reports whether the prefix was present.
func cutExport(name string) (rest string, ok bool) {
	rest, ok = strings.CutPrefix(name, "export")
	if trimmed := strings.TrimSpace(rest); ok && trimmed != rest {
		return trimmed, true
	}
	return name, false
}

// environmentOf returns the variables that systemd reads from a file. It refuses a file that is not text, or is meant for a shell.
func environmentOf(src *source) (map[string]systemdunit.Assignment, error) {
	if strings.IndexByte(src.data, 0) >= 0 || !utf8.ValidString(src.data) {
		return nil, src.refuse(0, "contains bytes that systemd does not accept", "pass the file that contains "+FlagName)
	}

	assigned, _ := systemdunit.Assignments(src.data)
	for _, a := range assigned {
		if name, ok := cutExport(a.Name); ok && systemdunit.IsVariable(name) && holdsList(name, a.Value) {
			return nil, src.refuse(src.line(a.At), `begins with "export", which systemd does not accept`, "edit it by hand")
		}
	}

	set, err := systemdunit.EnvironmentOf(systemdunit.File{Path: src.path, Text: src.data})
	return set, convertUnitError(err)
}

// holdsList reports whether a variable holds the --etcd-servers flag or a bare server list.
func holdsList(name, value string) bool {
	words := systemdunit.Fields(value)
	return slices.ContainsFunc(words, hasFlag) || listVariable.MatchString(name) && len(Split(value)) > 0
}

// shellVariable matches the start of a shell expansion, such as $NAME. It does not match an escaped dollar sign.
var shellVariable = regexp.MustCompile(`(^|[^\\])(\\\\)*\$[A-Za-z_{(]`)

// readVariable reads the server list from a variable assignment.
func readVariable(src *source, a systemdunit.Assignment) (*File, error) {
	words := systemdunit.Fields(a.Value)
	value, isFlag, err := flagValue(words)
	switch {
	case err != nil:
	case a.Doubt != "":
		err = errors.New(a.Doubt)
	case !isFlag:
		value = a.Value
	case shellVariable.MatchString(a.Raw):
		err = errors.New("it contains a variable, which systemd does not expand")
	}
	if err != nil {
		return nil, src.refuse(src.line(a.At), a.Name+": "+err.Error(), "edit the file by hand")
	}

	return &File{
		Flag: FlagName, Servers: Split(value), replacements: flagReplacements(value), variables: map[string]string{a.Name: a.Value},
		candidates: []candidate{{*src, EnvironmentFile, canonicalText}},
	}, checkList(src, src.line(a.At), value)
}

// checkList refuses a server list that is empty or contains anything other than URLs.
func checkList(src *source, line int, value string) error {
	if strings.Contains(value, "$") && !strings.Contains(value, "@") {
		return src.refuse(line, fmt.Sprintf("the server list contains %q, which systemd does not expand", value),
			"in ExecStart=, write the variable as ${NAME}, or list the server URLs")
	}
	if len(Split(value)) == 0 {
		return src.refuse(line, "the list is empty", "edit the file by hand")
	}
	return src.checkServers(line, Split(value))
}
