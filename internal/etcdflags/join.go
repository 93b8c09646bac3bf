package etcdflags

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
)

// These two settings count only while the data directory is empty. An etcd that has lost its data bootstraps a new, empty cluster in the
// state "new", which is the default. In the state "existing" it joins the others, or refuses to start.
const (
	initialCluster      = "initial-cluster"
	initialClusterState = "initial-cluster-state"
	existing            = "existing"
)

// Bootstraps reports whether an etcd with these settings bootstraps a cluster if it has lost its data. known is false if that cannot be seen.
func Bootstraps(args []string) (bootstraps, known bool) {
	state := Setting(args, initialClusterState, "new")
	return state != existing, state != ""
}

// IsGuarded reports whether the etcd of a member refuses to start without data: it bootstraps no cluster, and knows no other member
// that it could ask for its old id.
func IsGuarded(args []string, name string) bool {
	bootstraps, known := Bootstraps(args)
	isOther := func(member string) bool { return !strings.HasPrefix(member, name+"=") }
	return known && !bootstraps && !slices.ContainsFunc(Values(args, initialCluster), isOther)
}

// Joining returns the file to change on the host, and its new text, so that its etcd joins the members of cluster (NAME=PEER-URL,...) if
// it has lost its data. The rest of the file stays as it is. path is "" if nothing has to change.
func (s *Setup) Joining(cluster string) (path, text string, err error) {
	for _, file := range slices.Sorted(maps.Keys(s.texts)) {
		after := s.with(file, initialCluster, cluster)
		if after != nil {
			after = after.with(file, initialClusterState, existing)
		}
		switch {
		case after == nil:
		case after.texts[file] == s.texts[file]:
			return "", "", nil
		case !isPackaged(file):
			return file, after.texts[file], nil
		}
	}
	if text := s.joiningDropIn(cluster); text != "" {
		return s.ownDropIn(), text, nil
	}
	if isPackaged(s.Path) {
		return "", "", fail.WithHint(fail.Unsafef("%s was installed by an OS package, so the next package update would undo the change",
			s.Path), "copy it to %s, and repeat the command", unitDirs[0])
	}
	return "", "", fail.WithHint(fail.Unsafef("%s: --%s cannot be changed safely: etcdha found no single place where it can edit "+
		"the value without changing anything else", s.Path, initialCluster),
		"set these flags by hand: --%s=%s --%s=%s", initialCluster, cluster, initialClusterState, existing)
}

// joiningDropIn returns a drop-in with both settings for a packaged unit, or "" if that would not have the effect. etcd refuses a
// variable beside the same flag.
func (s *Setup) joiningDropIn(cluster string) string {
	onLine := settings(s.command)
	if !isPackaged(s.Path) || onLine[initialCluster] != nil || onLine[initialClusterState] != nil || s.texts[s.ownDropIn()] != "" {
		return ""
	}
	text := fmt.Sprintf("[Service]\nEnvironment=ETCD_INITIAL_CLUSTER=%s\nEnvironment=ETCD_INITIAL_CLUSTER_STATE=%s\n", cluster, existing)
	after := setupOf(s.host, s.Name, map[string]string{s.ownDropIn(): text})
	if after.Value(initialCluster) != cluster || after.Value(initialClusterState) != existing {
		return ""
	}
	return text
}

// with returns the setup with a value for a setting, and nothing else changed, or nil if this file is not the place for it. A new setting gets
// its place beside another one.
func (s *Setup) with(file, name, value string) *Setup {
	for _, beside := range []string{name, initialCluster, "name", "data-dir"} {
		old, set := Value(s.Flags, beside)
		if !set && beside != name { // a file can have the key without a value
			continue
		}
		if beside == name && old == value {
			return s
		}
		for text := range candidates(s.texts[file], beside, old, name, value) {
			texts := maps.Clone(s.texts)
			texts[file] = text
			if after := setupOf(s.host, s.Name, texts); after.differsIn(name, value, s) {
				return after
			}
		}
		if beside == name && set {
			break
		}
	}
	return nil
}

// candidates returns the text with each place changed where the setting beside can be. The reader decides which one is right.
func candidates(text, beside, old, name, value string) func(yield func(string) bool) {
	upper := func(name string) string { return strings.ToUpper(strings.ReplaceAll(name, "-", "_")) }
	written, lineEnd := regexp.QuoteMeta(old), "\n"
	if strings.Contains(text, "\r\n") {
		lineEnd = "\r\n"
	}
	flag, variable, field := `--?`+beside+`(?:=|[ \t]+)`, `ETCD_`+upper(beside)+`(?:[ \t]+=[ \t]*|=)`, `(?m:^)`+beside+`:[ \t]*`
	place := regexp.MustCompile(`(["']?)(` + flag + `|` + variable + `|` + field + `)(["']?)` +
		`(?:` + written + `|[^\s"']*[$%][^\s"']*)(["']{0,2})`) // systemd replaces $NAME and %H
	return func(yield func(string) bool) {
		if name == beside && old != "" { // the value can be in a variable with any name
			for _, at := range regexp.MustCompile(written).FindAllStringIndex(text, -1) {
				if !yield(text[:at[0]] + value + text[at[1]:]) {
					return
				}
			}
		}
		for _, at := range place.FindAllStringSubmatchIndex(text, -1) {
			part := func(i int) string { return text[at[2*i]:at[2*i+1]] }
			if name == beside {
				key := part(2)
				if strings.HasSuffix(key, ":") {
					key += " "
				}
				if !yield(text[:at[0]] + part(1) + key + part(3) + value + part(4) + text[at[1]:]) {
					return
				}
				continue
			}
			key := strings.Replace(part(2), beside, name, 1)
			if strings.HasPrefix(key, "ETCD_") {
				key = "ETCD_" + upper(name) + "="
			}
			open, closing := part(1), part(4)
			if len(closing) < len(open+part(3)) { // other settings follow in these quotes
				open = ""
			}
			closing = closing[:min(len(closing), len(open+part(3)))]
			end := at[8] + len(closing)
			// In a line of its own, in a list, or in a command line.
			before := text[strings.LastIndexByte(text[:at[0]], '\n')+1 : at[0]]
			for _, between := range []string{lineEnd + before, ", ", " "} {
				if !yield(text[:end] + between + open + key + part(3) + value + closing + text[end:]) {
					return
				}
			}
		}
	}
}

// differsIn reports whether the setup has only this value for a setting, and is otherwise as before.
func (s *Setup) differsIn(name, value string, before *Setup) bool {
	if s.Unknown != nil && before.Unknown == nil {
		return false
	}
	now, was := settings(s.Flags), settings(before.Flags)
	right := slices.Equal(slices.Compact(now[name]), []string{value}) // a variable can be used in a flag, and be a setting itself
	delete(now, name)
	delete(was, name)
	return right && s.Path == before.Path && s.Image == before.Image && maps.EqualFunc(now, was, slices.Equal)
}

// settings returns the values of the flags on a command line by their names, and its other words under "".
func settings(args []string) map[string][]string {
	all := make(map[string][]string)
	last := ""
	for _, arg := range args {
		flag := strings.TrimPrefix(strings.TrimPrefix(arg, "-"), "-")
		name, value, joined := strings.Cut(flag, "=")
		switch {
		case flag == arg: // a word, or the value of the flag before it
			all[last] = append(all[last], arg)
			last = ""
		case joined:
			all[name] = append(all[name], value)
			last = ""
		default:
			last = name
		}
	}
	return all
}

// Existing returns a command line with which etcd bootstraps no cluster, and that is otherwise the same.
func Existing(args []string) []string {
	if bootstraps, known := Bootstraps(args); known && !bootstraps {
		return args
	}
	var kept []string
	for i := 0; i < len(args); i++ {
		name, _, joined := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		switch {
		case name != initialClusterState || args[i][0] != '-':
			kept = append(kept, args[i])
		case !joined:
			i++ // its value
		}
	}
	return append(kept, "--"+initialClusterState+"="+existing)
}
