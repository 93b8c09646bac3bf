package etcdflags

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
)

// Set returns the setup as it would be with a value for a setting, or without the setting if the value is "". The setting is changed
// where it stands, and nothing else is. [Setup.EditsSince] returns the files.
func (s *Setup) Set(name, value string) (_ *Setup, err error) {
	if s.ConfigFile != "" && value != "" {
		if onlyFlag.MatchString(name) {
			return nil, fail.WithHint(fail.Unsafef("etcd would ignore --%s: it has no such key in %s", name, s.ConfigFile),
				"start etcd with flags or variables in place of --config-file")
		}
		if name == "auto-compaction-retention" && s.Value(compactionMode) == "" { // etcd 3.5 has no default for it in a file
			if s, err = s.Set(compactionMode, "periodic"); err != nil {
				return nil, err
			}
		}
		value = asRead(name, value)
	}
	if Map(s.Flags)[name] == value {
		return s, nil
	}
	isUnread := s.Value("config-file") != ""
	if after := s.set(name, value); after != nil && !isUnread {
		return after.follow(s, name)
	}
	return nil, fail.WithHint(fail.Unsafef("%s: etcdha found no single place where it can change --%s and nothing else",
		cmp.Or(s.ConfigFile, s.Path), name), "change it by hand, and repeat the command")
}

const compactionMode = "auto-compaction-mode"

func (s *Setup) set(name, value string) *Setup {
	if s.ConfigFile != "" {
		return s.withKey(name, value)
	}
	for _, file := range slices.DeleteFunc(s.Files(), IsPackaged) {
		after := s.without(file, name)
		switch isBare := Map(s.Flags)[name] != "" && settings(s.Flags)[name] == nil; {
		case value == "":
		case !isBare:
			after = s.with(file, name, value)
		case after != nil: // a flag without a value has to go first
			after = after.with(file, name, value)
		}
		if after != nil {
			return after
		}
	}
	return s.withDropIn(name, value)
}

// SetImage is [Setup.Set] for the image of a static pod.
func (s *Setup) SetImage(image string) *Setup {
	return s.withText(s.Path, strings.ReplaceAll(s.texts[s.Path], s.Image, image))
}

// EditsSince returns the texts of the files that differ from those of another setup, by path.
func (s *Setup) EditsSince(before *Setup) map[string]string {
	edits := maps.Clone(s.texts)
	maps.DeleteFunc(edits, func(file, text string) bool { return before.texts[file] == text })
	return edits
}

func (s *Setup) withText(file, text string) *Setup {
	texts := maps.Clone(s.texts)
	texts[file] = text
	return setupOf(s.host, s.Name, texts)
}

func upper(name string) string { return strings.ToUpper(strings.ReplaceAll(name, "-", "_")) }

// withDropIn adds a variable to a unit, or returns nil if that would not have the effect. etcd refuses a variable beside
// the same flag. s may be nil.
func (s *Setup) withDropIn(name, value string) *Setup {
	if s == nil || !s.takesDropIn() || Map(s.command)[name] != "" {
		return nil
	}
	text := cmp.Or(s.texts[s.ownDropIn()], "[Service]\n") + "Environment=ETCD_" + upper(name) + "=" + value + "\n"
	if after := s.withText(s.ownDropIn(), text); Map(after.Flags)[name] == value {
		return after
	}
	return nil
}

// takesDropIn reports whether new settings belong in a drop-in: the unit is a package's, or it leaves even the name of the
// member to etcd or to variables, and so may have no flag beside which they could stand.
func (s *Setup) takesDropIn() bool {
	return IsPackaged(s.Path) || s.showsCommandLine() && Map(s.command)["name"] == ""
}

// without returns the setup without a setting, or nil if this file is not the place of it.
func (s *Setup) without(file, name string) *Setup {
	const value = `(?:"[^"\n]*"|'[^'\n]*'|[^\s"']*)`
	word := `(?:--?` + name + `(?:=` + value + `|[ \t]+[^-\s\\"'][^\s"']*)?|ETCD_` + upper(name) + `[ \t]*=` + value + `)`
	word = `(?:"` + word + `"|'` + word + `'|` + word + `)`
	line := `(?m)^[ \t]*(?:(?:- |Environment=)?` + word + `,?[ \t\\]*)\r?$\n?`
	want, words, text := Map(s.Flags), settings(s.Flags), s.texts[file]
	delete(want, name)
	delete(words, name)
	for _, pattern := range []string{line, `,?(?:\s|\\\r?\n)+` + word, word + `,?`} {
		for _, at := range regexp.MustCompile(pattern).FindAllStringIndex(text, -1) {
			after := s.withText(file, text[:at[0]]+text[at[1]:])
			if after.Unknown == nil && maps.Equal(Map(after.Flags), want) && maps.EqualFunc(settings(after.Flags), words, slices.Equal) {
				return after
			}
		}
	}
	return nil
}

// with returns the setup with a value for a setting, and nothing else changed, or nil if this file is not the place for it. A new
// setting gets its place beside another one.
func (s *Setup) with(file, name, value string) *Setup {
	if s.ConfigFile != "" && s.Value(name) != value {
		return s.withKey(name, value)
	}
	for _, beside := range []string{name, initialCluster, "name", "data-dir"} {
		old, set := Value(s.Flags, beside)
		if !set && beside != name { // a file can have the key without a value
			continue
		}
		if beside == name && old == value {
			return s
		}
		for text := range candidates(s.texts[file], beside, old, name, value) {
			if after := s.withText(file, text); after.differsIn(name, value, s) {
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
	written, lineEnd := regexp.QuoteMeta(old), "\n"
	if strings.Contains(text, "\r\n") {
		lineEnd = "\r\n"
	}
	flag, variable := `--?`+beside+`(?:=|[ \t]+)`, `ETCD_`+upper(beside)+`(?:[ \t]+=[ \t]*|=)`
	place := regexp.MustCompile(`(["']?)(` + flag + `|` + variable + `)(["']?)` +
		`(?:` + written + `|[^\s"']*[$%][^\s"']*)(["']{0,2})`) // systemd replaces $NAME and %H
	return func(yield func(string) bool) {
		if name == beside && old != "" { // the value can be in a variable with any name
			for _, at := range regexp.MustCompile(written).FindAllStringIndex(text, -1) {
				if !yield(text[:at[0]] + value + text[at[1]:]) {
					return
				}
			}
		}
		repeated := regexp.MustCompile(`--` + name + `=[^\s"']*`) // as in the manifest of a node that has joined guarded
		if name == beside && len(repeated.FindAllString(text, 2)) > 1 && !yield(repeated.ReplaceAllLiteralString(text, "--"+name+"="+value)) {
			return
		}
		for _, at := range place.FindAllStringSubmatchIndex(text, -1) {
			part := func(i int) string { return text[at[2*i]:at[2*i+1]] }
			if name == beside {
				if !yield(text[:at[0]] + part(1) + part(2) + part(3) + value + part(4) + text[at[1]:]) {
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

// differsIn reports whether the setup has only this value for a setting, or none for "", and is otherwise as before.
func (s *Setup) differsIn(name, value string, before *Setup) bool {
	if s.Unknown != nil && before.Unknown == nil {
		return false
	}
	now, was := settings(s.Flags), settings(before.Flags)
	// A variable can be used in a flag, and be a setting itself.
	right := slices.Equal(slices.Compact(append(now[name], value)), []string{value}) && s.Value(name) == value
	delete(now, name)
	delete(was, name)
	isSameEtcd := s.Path == before.Path && s.Image == before.Image
	return right && isSameEtcd && maps.EqualFunc(now, was, slices.Equal)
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
