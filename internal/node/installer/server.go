package installer

import (
	"slices"
	"strings"
)

// Server holds the settings with which a host starts an installer that runs etcd.
type Server struct {
	UnitFiles   []string // paths of the unit, its drop-ins and its environment files
	Program     string   // the program in the unit's command line, or ""
	Args        []string // the unit's command line, without the program
	Environment map[string]string

	Config  string   // path of the configuration file, which need not exist
	Configs []string // paths of the configuration file and its drop-ins, if they exist

	// Configured holds the settings from the configuration files as flags. A list becomes one flag for each item.
	// Nested keys are joined by dots, as in --spec.api.port=6443.
	Configured []string

	// Unknown is the reason why the settings may be incomplete, or nil.
	Unknown error
}

// Values returns all values of the flags with the given names. Values from the configuration files come before values
// from the unit. Do not use Values for boolean flags, whose value is optional.
func (s Server) Values(names ...string) (values []string) {
	args := slices.Concat(s.Configured, s.Args)
	for i, arg := range args {
		name, value, isJoined := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		switch {
		case !strings.HasPrefix(arg, "-") || !slices.Contains(names, name):
		case isJoined:
			values = append(values, value)
		case i+1 < len(args):
			values = append(values, args[i+1])
		}
	}
	return values
}

// Value returns the last of [Server.Values], or "".
func (s Server) Value(names ...string) string {
	values := s.Values(names...)
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}

// APIServerFlags returns the flags that the user adds to kube-apiserver.
func (s Server) APIServerFlags() (flags []string) {
	for _, arg := range s.Values("kube-apiserver-arg") {
		flags = append(flags, "--"+strings.TrimLeft(arg, "-"))
	}

	for _, setting := range s.Configured {
		if arg, ok := strings.CutPrefix(setting, "--spec.api.extraArgs."); ok {
			flags = append(flags, "--"+arg)
		}
	}

	return append(flags, s.Values("spec.api.rawArgs")...)
}
