package installer

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// SharedSettings returns the values of the installer's flags, configuration keys and variables, except for the
// [Installer.Unshared] settings. The values may refer to files that a new host needs.
func (i *Installer) SharedSettings() (values []string) {
	args := slices.Concat(i.Server.Configured, i.Server.Args)
	for _, variable := range slices.Sorted(maps.Keys(i.Server.Environment)) {
		if name, ok := strings.CutPrefix(variable, strings.ToUpper(i.Name)+"_"); ok {
			args = append(args, "--"+strings.ToLower(strings.ReplaceAll(name, "_", "-"))+"="+i.Server.Environment[variable])
		}
	}

	name := ""
	for _, value := range args {
		if strings.HasPrefix(value, "-") {
			name, value, _ = strings.Cut(strings.TrimLeft(value, "-"), "=")
		}
		if !slices.ContainsFunc(i.Unshared, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			values = append(values, value)
		}
	}

	return values
}

// IsConfig reports whether name is the installer's configuration file on this host, or one of its drop-ins.
func (i *Installer) IsConfig(name string) bool {
	return name == i.Server.Config || path.Dir(name) == i.Server.Config+".d"
}

// Reissues reports whether the installer replaces the named certificate or key file each time it runs.
func (i *Installer) Reissues(name string) bool {
	matches, _ := path.Match(i.Reissued, name) // the pattern is a constant
	return matches
}

// LackedCAKey returns the path of the [Installer.CAKey] if a backup contains an installer's files but lacks that key.
// Otherwise it returns "". has reports whether the backup contains a file.
func LackedCAKey(has func(name string) bool) string {
	for _, row := range Table {
		if i := row("", ""); i.CAKey != "" && has(i.Mark) && !has(i.CAKey) {
			return i.CAKey
		}
	}
	return ""
}
