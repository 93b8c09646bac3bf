// Package etcdflags reads etcd's settings and presents them as flags. The settings can come from a command line, from a
// running process, or from the files that start etcd on a host.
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

// Value returns the value of a flag on a command line. The flag may have one or two dashes. If it is repeated, the last
// value wins. Do not use Value for boolean flags, whose value is optional.
func Value(args []string, name string) (value string, ok bool) {
	for i, arg := range args {
		arg, isFlag := strings.CutPrefix(arg, "-")
		flag, own, joined := strings.Cut(strings.TrimPrefix(arg, "-"), "=")
		switch {
		case !isFlag || flag != name:
		case joined:
			value = own
			ok = true
		case i+1 < len(args):
			value = args[i+1]
			ok = true
		}
	}
	return value, ok
}

// Each yields the name and the value of each flag on a command line, sorted by name. If a flag is repeated, the last
// value wins. A flag with an empty value (--flag=) is skipped. A bare flag (--flag) yields "true".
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

// Map collects the results of [Each] in a map.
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

// Complete reports whether a command line holds all settings of a member, so that a missing flag has its default value.
//
// The answer is a heuristic. Every cluster member needs a name, so a member that is configured by flags has --name on its
// command line. If --name is present, Complete assumes that no environment variables add settings. Complete returns false
// if there is a --config-file.
func Complete(args []string) bool {
	_, named := Value(args, "name")
	_, file := Value(args, "config-file")
	return named && !file
}

// Setting returns the effective value of a flag for an etcd with this command line. It returns etcdDefault if the flag is
// absent, and "" if the value may come from the environment or a configuration file.
func Setting(args []string, name, etcdDefault string) string {
	value, set := Value(args, name)
	_, file := Value(args, "config-file") // with this flag, etcd ignores all other flags and variables
	switch {
	case set && !file:
		return value
	case Complete(args):
		return etcdDefault
	}
	return ""
}

// OfProcess returns the settings of a running etcd as flags, including settings from its environment or configuration
// file. It returns nil if they cannot be read, for example because another user owns the process.
func OfProcess(pid int) []string {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return nil
	}

	args, argsErr := process.CmdLine()
	environment, err := process.Environ()
	err = errors.Join(argsErr, err)
	if err != nil || len(args) == 0 {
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
	flags, err = fromFile(base + "/" + file) // filepath.Join would resolve ".." without following the symlink in /proc
	if err != nil {
		return nil
	}

	// With a configuration file, etcd ignores all flags and variables, so return only the file's settings. etcd's default
	// name comes first, so that a name in the file overrides it.
	return append([]string{"--name=default"}, flags...)
}

// fromEnvironment converts variables such as ETCD_ELECTION_TIMEOUT=5000 to the equivalent flags. It skips ETCD_VERSION
// and ETCD_UNSUPPORTED_ARCH, which are not settings.
func fromEnvironment(environment []string) (flags []string) {
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		name, hasPrefix := strings.CutPrefix(name, "ETCD_")
		isSetting := hasPrefix && name != "VERSION" && name != "UNSUPPORTED_ARCH"
		if isSetting && value != "" {
			flags = append(flags, "--"+strings.ToLower(strings.ReplaceAll(name, "_", "-"))+"="+value)
		}
	}
	return flags
}

// fromFile reads an etcd configuration file and returns its settings as flags.
func fromFile(name string) (flags []string, err error) {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() { // opening a device may block
		return nil, errors.Join(err, errors.New("not a regular file"))
	}

	data, err := textfile.Read(name)
	if err != nil {
		return nil, err
	}
	return parseConfig(data)
}
