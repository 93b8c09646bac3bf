// Package etcdflags reads the settings of an etcd as flags: from a command line, from everything that a process on this host
// uses, or from the files with which a host starts it.
package etcdflags

import (
	"errors"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"

	"github.com/etcdha/etcdha/internal/textfile"
)

// Value returns the value of a flag on a command line. The last one counts, with one dash or with two. It is not for flags
// that may have no value.
func Value(args []string, name string) (value string, ok bool) {
	for i, arg := range args {
		arg, isFlag := strings.CutPrefix(arg, "-")
		flag, own, joined := strings.Cut(strings.TrimPrefix(arg, "-"), "=")
		switch {
		case !isFlag || flag != name:
		case joined:
			value, ok = own, true
		case i+1 < len(args):
			value, ok = args[i+1], true
		}
	}
	return value, ok
}

// Each yields the name and the value of each flag on a command line, sorted by name. The last one counts, and an empty one is
// left out. A flag without a value has "true".
func Each(args []string) iter.Seq2[string, string] {
	values := make(map[string]string)
	for i, arg := range args {
		name, value, isJoined := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		switch {
		case !flagStart.MatchString(arg):
		case isJoined:
			values[name] = value
		case i+1 < len(args) && !flagStart.MatchString(args[i+1]):
			values[name] = args[i+1]
		default:
			values[name] = "true"
		}
	}
	return func(yield func(string, string) bool) {
		for _, name := range slices.Sorted(maps.Keys(values)) {
			if values[name] != "" && !yield(name, values[name]) {
				return
			}
		}
	}
}

// Map returns the results of [Each].
func Map(args []string) map[string]string { return maps.Collect(Each(args)) }

var flagStart = regexp.MustCompile(`^--?[a-z]`)

// IsOn reports whether a command line sets a boolean flag to true.
func IsOn(args []string, name string) (on bool) {
	for _, arg := range args {
		if flag, value, hasValue := strings.Cut(arg, "="); flag == "-"+name || flag == "--"+name {
			isTrue, _ := strconv.ParseBool(value) // etcd does not start with an invalid value
			on = isTrue || !hasValue
		}
	}
	return on
}

// Values returns the items of a flag whose value is a comma-separated list, without spaces around them.
func Values(args []string, name string) (items []string) {
	list, _ := Value(args, name)
	for item := range strings.SplitSeq(list, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// Complete reports whether a command line has all settings of a member, so that a missing flag means its default. Settings can
// also be in the environment or in a file; --name shows that they are not, because a member of a cluster always has one.
func Complete(args []string) bool {
	_, named := Value(args, "name")
	_, file := Value(args, "config-file")
	return named && !file
}

// Setting returns the value that a flag has for an etcd with this command line: its own, or unset, the default. It returns
// "" if the value can come from elsewhere.
func Setting(args []string, name, unset string) string {
	value, set := Value(args, name)
	_, file := Value(args, "config-file") // beside it, etcd ignores all other settings
	switch {
	case set && !file:
		return value
	case Complete(args):
		return unset
	}
	return ""
}

// OfProcess returns the settings of an etcd on this host as flags, wherever they come from. It returns nil if they cannot be
// read, as by another user.
func OfProcess(pid int) []string {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return nil
	}
	args, argsErr := process.CmdLine()
	environment, err := process.Environ()
	if err = errors.Join(argsErr, err); err != nil || len(args) == 0 {
		return nil
	}
	flags := append(fromEnvironment(environment), args[1:]...)
	file, ok := Value(flags, "config-file")
	if !ok {
		return append([]string{"--name=default"}, flags...)
	}

	base := "cwd"
	if filepath.IsAbs(file) {
		base = "root"
	}
	base = filepath.Join(procfs.DefaultMountPoint, strconv.Itoa(pid), base)
	flags, err = fromFile(base + "/" + file) // Join would resolve ".." without following the link
	if err != nil {
		return nil
	}
	return append([]string{"--name=default"}, flags...) // etcd ignores all other settings beside a file
}

// fromEnvironment returns variables such as ETCD_ELECTION_TIMEOUT=5000 as the flags that would override them.
func fromEnvironment(environment []string) (flags []string) {
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		if name, ok := strings.CutPrefix(name, "ETCD_"); ok && value != "" && name != "VERSION" && name != "UNSUPPORTED_ARCH" { // no settings
			flags = append(flags, "--"+strings.ToLower(strings.ReplaceAll(name, "_", "-"))+"="+value)
		}
	}
	return flags
}

// fromFile returns the settings of a configuration file of a process.
func fromFile(name string) (flags []string, err error) {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() { // opening a device may block
		return nil, errors.Join(err, errors.New("not a regular file"))
	}
	data, err := textfile.Read(name)
	if err != nil {
		return nil, err
	}
	return inFile(data)
}
