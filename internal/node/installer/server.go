package installer

import (
	"slices"
	"strings"
)

// Server is how a host starts an installer that runs etcd.
type Server struct {
	UnitFiles   []string // its unit, with the drop-ins and environment files
	Args        []string // of its unit, after the program
	Environment map[string]string

	Config  string   // its configuration, which need not exist
	Configs []string // that file and its drop-ins, if they exist
	// Configured has their settings as flags, with one flag for each item of a list. Dots join nested keys: --spec.api.port=6443.
	Configured []string

	Unknown error // why it may have other settings than these
}

// Values returns the values of a flag that has these names: from the configuration, and then from the unit. It is not for flags
// that may have no value.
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
