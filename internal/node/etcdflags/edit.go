package etcdflags

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
)

// Set returns a copy of the setup with one setting changed. An empty value removes the setting. The setting is edited
// in place, and the rest of its file is preserved. Set writes nothing to disk: [Setup.EditsSince] returns the changed
// files.
func (s *Setup) Set(name, value string) (_ *Setup, err error) {
	if s.ConfigFile != "" && value != "" {
		if onlyFlag.MatchString(name) {
			return nil, fail.WithHint(fail.Unsafef("etcd would ignore --%s: it has no such key in %s", name, s.ConfigFile),
				"start etcd with flags or variables in place of --config-file")
		}

		// The retention setting needs a compaction mode. etcd 3.5 has no default mode when it reads a configuration file,
		// so set the mode explicitly.
		if name == "auto-compaction-retention" && s.Value(compactionMode) == "" {
			if s, err = s.Set(compactionMode, "periodic"); err != nil {
				return nil, err
			}
		}

		value = normalizeValue(name, value)
	}

	if Map(s.Flags)[name] == value {
		return s, nil
	}

	isUnread := s.Value("config-file") != ""
	if after := s.set(name, value); after != nil && !isUnread {
		return after.updateReferences(s, name)
	}

	return nil, fail.WithHint(fail.Unsafef("%s: etcdha found no single place where it can change --%s and nothing else",
		cmp.Or(s.ConfigFile, s.Path), name), "change it by hand, and repeat the command")
}

const compactionMode = "auto-compaction-mode"

// set makes the edit for [Setup.Set] in the first suitable file. It returns nil if no file is suitable.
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
		case after != nil:
			// The flag was written without a value (--flag), so it could not be edited and was removed above. Add it
			// again as --flag=value.
			after = after.with(file, name, value)
		}

		if after != nil {
			return after
		}
	}

	return s.withDropIn(name, value)
}

// SetImage returns a copy of the setup in which the static pod uses the given image.
func (s *Setup) SetImage(image string) *Setup {
	return s.withText(s.Path, strings.ReplaceAll(s.texts[s.Path], s.Image, image))
}

// EditsSince returns the files that have changed since an earlier setup, as a map from path to new text.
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

func envName(name string) string { return strings.ToUpper(strings.ReplaceAll(name, "-", "_")) }

// withDropIn returns a copy of the setup in which a drop-in provides a setting as an environment variable. It returns
// nil if s is nil, or if the variable would not take effect. For example, etcd refuses a variable if the corresponding
// flag is also set.
func (s *Setup) withDropIn(name, value string) *Setup {
	if s == nil || !s.takesDropIn() || Map(s.command)[name] != "" {
		return nil
	}

	text := cmp.Or(s.texts[s.ownDropIn()], "[Service]\n") + "Environment=ETCD_" + envName(name) + "=" + value + "\n"
	if after := s.withText(s.ownDropIn(), text); Map(after.Flags)[name] == value {
		return after
	}
	return nil
}

// takesDropIn reports whether new settings belong in a systemd drop-in instead of the unit. That is the case if an OS
// package owns the unit. It is also the case if etcd's command line has no --name. Such a command line may have no flags
// at all, and this package can insert a new flag only next to an existing flag.
func (s *Setup) takesDropIn() bool {
	return IsPackaged(s.Path) || s.showsCommandLine() && Map(s.command)["name"] == ""
}

// without returns a copy of the setup with a setting removed from file. It returns nil if editing this file cannot
// remove the setting.
func (s *Setup) without(file, name string) *Setup {
	const value = `(?:"[^"\n]*"|'[^'\n]*'|[^\s"']*)`
	word := `(?:--?` + name + `(?:=` + value + `|[ \t]+[^-\s\\"'][^\s"']*)?|ETCD_` + envName(name) + `[ \t]*=` + value + `)`
	word = `(?:"` + word + `"|'` + word + `'|` + word + `)`
	line := `(?m)^[ \t]*(?:(?:- |Environment=)?` + word + `,?[ \t\\]*)\r?$\n?`

	want := Map(s.Flags)
	words := settings(s.Flags)
	text := s.texts[file]
	delete(want, name)
	delete(words, name)

	// Try deleting each match. Accept the first deletion that removes this setting and changes nothing else.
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

// with returns a copy of the setup with one setting changed in file. A new setting is inserted next to an existing
// setting. It returns nil if this file cannot be edited to change only that setting.
func (s *Setup) with(file, name, value string) *Setup {
	if s.ConfigFile != "" && s.Value(name) != value {
		return s.withKey(name, value)
	}

	for _, anchor := range []string{name, initialCluster, "name", "data-dir"} {
		old, set := Value(s.Flags, anchor)
		// Skip anchors that are not set. Always try the named setting itself, because the file may contain it with an
		// empty value.
		if !set && anchor != name {
			continue
		}
		if anchor == name && old == value {
			return s
		}

		for text := range candidates(s.texts[file], anchor, old, name, value) {
			if after := s.withText(file, text); after.differsOnlyIn(name, value, s) {
				return after
			}
		}

		if anchor == name && set {
			break
		}
	}

	return nil
}

// candidates yields possible edits of text that change the named setting. The caller parses each edit to find
// the correct one.
//
// anchor is an existing setting, and old is its value. If anchor equals name, the edits replace that value.
// Otherwise, they insert the new setting after the anchor.
func candidates(text, anchor, old, name, value string) func(yield func(string) bool) {
	written := regexp.QuoteMeta(old)
	lineEnd := "\n"
	if strings.Contains(text, "\r\n") {
		lineEnd = "\r\n"
	}

	flag := `--?` + anchor + `(?:=|[ \t]+)`
	variable := `ETCD_` + envName(anchor) + `(?:[ \t]+=[ \t]*|=)`
	// The groups are: opening quote, flag or variable, quote before the value, and closing quotes.
	place := regexp.MustCompile(`(["']?)(` + flag + `|` + variable + `)(["']?)` +
		`(?:` + written + `|[^\s"']*[$%][^\s"']*)(["']{0,2})`) // the value may be written as $NAME or %H, which systemd expands

	return func(yield func(string) bool) {
		// Try replacing each occurrence of the old value in the text. A search for the setting's name is not enough,
		// because a flag may take its value from a variable with any name.
		if name == anchor && old != "" {
			for _, at := range regexp.MustCompile(written).FindAllStringIndex(text, -1) {
				if !yield(text[:at[0]] + value + text[at[1]:]) {
					return
				}
			}
		}

		// If the flag is repeated, try replacing all of its occurrences. A manifest has repeated flags if its node joined
		// the cluster with the settings that keep etcd from starting without data; see [IsGuarded].
		repeated := regexp.MustCompile(`--` + name + `=[^\s"']*`)
		if name == anchor && len(repeated.FindAllString(text, 2)) > 1 && !yield(repeated.ReplaceAllLiteralString(text, "--"+name+"="+value)) {
			return
		}

		for _, at := range place.FindAllStringSubmatchIndex(text, -1) {
			part := func(i int) string { return text[at[2*i]:at[2*i+1]] }
			if name == anchor {
				if !yield(text[:at[0]] + part(1) + part(2) + part(3) + value + part(4) + text[at[1]:]) {
					return
				}
				continue
			}

			key := strings.Replace(part(2), anchor, name, 1)
			if strings.HasPrefix(key, "ETCD_") {
				key = "ETCD_" + envName(name) + "="
			}

			open := part(1)
			closing := part(4)
			// If an opening quote is not closed here, it also encloses the following settings. The new setting then needs
			// no opening quote.
			if len(closing) < len(open+part(3)) {
				open = ""
			}
			closing = closing[:min(len(closing), len(open+part(3)))]
			end := at[8] + len(closing)

			// Try three ways to insert the new setting: on its own line, as a list item, and as a word of a command line.
			before := text[strings.LastIndexByte(text[:at[0]], '\n')+1 : at[0]]
			for _, between := range []string{lineEnd + before, ", ", " "} {
				if !yield(text[:end] + between + open + key + part(3) + value + closing + text[end:]) {
					return
				}
			}
		}
	}
}

// differsOnlyIn reports whether the named setting has the given value, and everything else is the same as in the earlier
// setup. An empty value means that the setting must be absent.
func (s *Setup) differsOnlyIn(name, value string, before *Setup) bool {
	if s.Unknown != nil && before.Unknown == nil {
		return false
	}

	now := settings(s.Flags)
	was := settings(before.Flags)
	// Check every occurrence of the setting. It can occur twice: as an ETCD_ variable, and as a flag whose value refers
	// to that variable.
	hasOtherValue := slices.ContainsFunc(now[name], func(v string) bool { return v != value })
	hasValue := !hasOtherValue && s.Value(name) == value

	delete(now, name)
	delete(was, name)
	isSameEtcd := s.Path == before.Path && s.Image == before.Image
	return hasValue && isSameEtcd && maps.EqualFunc(now, was, slices.Equal)
}

// settings maps each flag on a command line to all of its values. Positional arguments are listed under the key "".
func settings(args []string) map[string][]string {
	all := make(map[string][]string)
	last := ""
	for _, arg := range args {
		flag := strings.TrimPrefix(strings.TrimPrefix(arg, "-"), "-")
		name, value, joined := strings.Cut(flag, "=")
		switch {
		case flag == arg: // a positional argument, or the value of the preceding flag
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
