package etcdservers

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// flagValue returns the value of --etcd-servers in a command line. It accepts both "--flag=value" and "--flag value".
// ok is false if the flag is missing.
func flagValue(words []string) (value string, ok bool, err error) {
	for i, word := range words {
		name, found, hasValue := strings.Cut(word, "=")
		if !isFlag(name) {
			continue
		}

		rest := words[i+1:]
		if !hasValue {
			if len(rest) == 0 {
				return "", false, fmt.Errorf("%s has no value", word)
			}
			found = rest[0]
			rest = rest[1:]
		}

		if len(rest) > 0 && strings.Contains(rest[0], "://") && !strings.HasPrefix(rest[0], "-") {
			return "", false, errors.New("the server URLs are separated by a space, but kube-apiserver requires commas")
		}
		if ok {
			return "", false, fmt.Errorf("%s is given twice. kube-apiserver combines both lists, but etcdha supports only one", FlagName)
		}

		value = found
		ok = true
	}
	return value, ok, nil
}

// flagReplacements returns a function that builds the text edit from the given flag value to a new server list.
func flagReplacements(value string) func([]string) []replacement {
	return func(servers []string) []replacement { return []replacement{{value, strings.Join(servers, ",")}} }
}

// isFlag reports whether name is --etcd-servers. Like kube-apiserver, it accepts underscores in place of dashes.
func isFlag(name string) bool { return strings.ReplaceAll(name, "_", "-") == FlagName }

// hasFlag reports whether a word is --etcd-servers, with or without "=value".
func hasFlag(word string) bool {
	name, _, _ := strings.Cut(word, "=")
	return isFlag(name)
}

// withoutServers returns a copy of a command line in which the value of --etcd-servers is empty.
func withoutServers(args []string) []string {
	args = slices.Clone(args)
	for i, arg := range args {
		if name, _, hasValue := strings.Cut(arg, "="); isFlag(name) && hasValue {
			args[i] = name + "="
		} else if isFlag(name) && i+1 < len(args) {
			args[i+1] = ""
		}
	}
	return args
}

// Value returns the value of a flag in Args, such as "--etcd-cafile". If the flag is repeated, the last value wins.
func (f *File) Value(flag string) (value string, ok bool) {
	for i, arg := range f.Args {
		switch name, v, hasValue := strings.Cut(arg, "="); {
		case strings.ReplaceAll(name, "_", "-") != flag:
		case hasValue:
			value = v
			ok = true
		case i+1 < len(f.Args):
			value = f.Args[i+1]
			ok = true
		}
	}
	return value, ok
}

// HostPath translates a path from the apiserver's command line, which may be a container path, to the path on the host.
func (f *File) HostPath(name string) string {
	best := mount{}
	for _, m := range f.mounts {
		if within(name, m.container) && len(m.container) > len(best.container) {
			best = m
		}
	}

	if best.container == "" {
		return name
	}
	return path.Join(best.host, strings.TrimPrefix(name, best.container))
}

// within reports whether name is dir or is inside it.
func within(name, dir string) bool {
	return name == dir || strings.HasPrefix(name, strings.TrimSuffix(dir, "/")+"/")
}

// apiServer matches the name of kube-apiserver as a program or an image, with an optional
// version, platform, tag or digest.
var apiServer = regexp.MustCompile(`^kube-apiserver($|[-_.]?v?[0-9]|(-[a-z0-9]+)?[:@]|(-linux)?-[a-z]+64(le)?$)`)

// runsAPIServer reports whether a command line starts with kube-apiserver.
func runsAPIServer(words []string) bool {
	if len(words) > 1 && path.Base(words[0]) == "hyperkube" {
		words = words[1:]
	}
	return len(words) > 0 && (apiServer.MatchString(path.Base(words[0])) || path.Base(words[0]) == "apiserver")
}
