package etcdservers

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
	"github.com/etcdha/etcdha/internal/textfile"
)

func isUnitName(name string) bool {
	return path.Ext(name) == ".service" || path.Ext(name) == ".conf" && strings.HasSuffix(path.Dir(name), ".service.d")
}

// looksLikeUnit reports whether the first non-comment line is a systemd section header, such as [Service].
func looksLikeUnit(data string) bool {
	for line := range strings.Lines(data) {
		line = strings.TrimSpace(line)
		if line != "" && !systemdunit.IsComment(line) {
			return line == "[Unit]" || line == "[Service]" || line == "[Install]"
		}
	}
	return false
}

// service is a systemd service whose command line may contain the server list.
type service struct {
	*systemdunit.Service
	vars *systemdunit.Variables
	fsys fs.FS
}

// readUnit reads a unit with its drop-ins and environment files. If src is a drop-in, it reads
// the whole unit.
func readUnit(h systemdunit.Host, src *source) (*File, error) {
	s, err := h.ServiceOf(src.path)
	if err != nil {
		return nil, convertUnitError(err)
	}

	commands, commandsErr := s.Commands()
	vars, varsErr := s.Variables()
	if err := cmp.Or(commandsErr, varsErr); err != nil {
		return nil, convertUnitError(err)
	}

	for _, f := range vars.Files {
		if _, err := environmentOf(sourceOf(f)); err != nil {
			return nil, err
		}
	}

	return service{s, vars, h.FS}.findList(src, commands)
}

// findList finds the server list in the service's commands. src is the file that the user named.
func (s service) findList(src *source, all []systemdunit.Command) (*File, error) {
	var found *File
	for _, c := range all {
		f, err := s.readCommand(c)
		if err != nil {
			return nil, err
		}
		if f != nil && found != nil {
			return nil, src.refuse(0, s.Name+" has more than one command with "+FlagName, "edit the file by hand")
		}
		if f != nil {
			found = f
		}
	}

	if found == nil {
		return nil, fmt.Errorf("%s: %w", src.path, ErrNotFound)
	}
	return found, nil
}

// readCommand reads the server list from one command. It returns nil if the command has no list.
func (s service) readCommand(c systemdunit.Command) (*File, error) {
	refuse := func(reason, instead string) error { return sourceOf(c.File).refuse(c.Line, reason, instead) }

	all := c.Expand(s.vars.Value)
	if script, _, ok := shellScript(all); ok && mentionsFlag(script) {
		var err error
		all, err = readCommandLine(script, environment{known: s.vars.Certain()})
		if err != nil {
			return nil, refuse(err.Error(), "write the flags into ExecStart= without a shell, or edit the file by hand")
		}
	}

	value, ok, err := flagValue(all)
	if err != nil {
		return nil, refuse(err.Error(), "repair the command line first")
	}
	if !ok {
		return nil, s.refuseHidden(c, all)
	}

	wrapper, args, runs := splitWrapper(all)
	if !runs && !runsAPIServer([]string{c.Program}) {
		return nil, refuse("runs "+c.Program+" with "+FlagName+", but that program is not kube-apiserver",
			"edit the server list by hand in the file that starts kube-apiserver")
	}

	if len(Split(value)) == 0 {
		reason := "the list is empty"
		if len(s.vars.Unset) > 0 {
			reason += ", because it uses variables that are not set: " + strings.Join(s.vars.Unset, ", ")
		}
		return nil, refuse(reason, "set the server list in the unit or in its environment file")
	}

	f := &File{
		Flag: FlagName, Where: "ExecStart=", Servers: Split(value), Args: args,
		mounts: containerMounts(wrapper), replacements: flagReplacements(value), variables: s.vars.Certain(), candidates: s.candidates(),
	}

	// Leave Unit empty for a systemd template (NAME@.service), because the name of its running instance is unknown.
	if !strings.HasSuffix(s.Name, "@.service") {
		f.Unit = s.Name
	}
	if name, err := syntax.Quote(f.Unit, syntax.LangPOSIX); err == nil && f.Unit != "" {
		f.Restart = advice.Command("systemctl daemon-reload && systemctl restart " + name)
		f.Log = advice.Command("journalctl -u " + name)
	}

	return f, s.check(c, f.candidates, value)
}

// candidates returns the unit files and environment files that may contain the server list.
func (s service) candidates() []candidate {
	var all []candidate
	for _, src := range s.Files {
		all = append(all, candidate{*sourceOf(src), SystemdUnit, canonicalText})
	}
	for _, src := range s.vars.Files {
		all = append(all, candidate{*sourceOf(src), EnvironmentFile, canonicalText})
	}
	return all
}

// check returns an error if the server list is unknown until the service starts, or contains anything other than URLs. If
// one of the candidate files contains the list literally, the error names that file and line.
func (s service) check(c systemdunit.Command, candidates []candidate, value string) error {
	src := sourceOf(c.File)
	line := c.Line
	if why := s.WhyUnknown(value); why != "" {
		return src.refuse(line, "the server list cannot be determined before the service starts: "+why, "edit the file by hand")
	}

	for _, h := range candidates {
		if at := h.lineOf(value); at > 0 {
			src = &h.source
			line = at
		}
	}
	return checkList(src, line, value)
}

// splitWrapper splits a command line into a wrapper, such as a container engine, go-runner or nice, and the
// kube-apiserver command. ok is false if kube-apiserver does not appear before --etcd-servers.
func splitWrapper(all []string) (wrapper, args []string, ok bool) {
	flag := slices.IndexFunc(all, hasFlag)

	// First check whether the command itself is kube-apiserver. The search below could mistake an argument for the
	// program, such as a log directory named kube-apiserver.
	if flag >= 0 && runsAPIServer(all) {
		return nil, all, true
	}

	for i := flag; i >= 0; i-- {
		hyperkube := i > 0 && strings.HasPrefix(path.Base(all[i-1]), "hyperkube")
		isOtherArgument := i > 0 && all[i] == "apiserver" && !hyperkube
		switch {
		case strings.HasPrefix(all[i], "-") || !runsAPIServer(all[i:]) || isOtherArgument:
			continue
		case hyperkube:
			i--
		}
		return all[:i], all[i:], true
	}

	return nil, all, false
}

// containerMounts returns the volumes of docker run, podman run or nerdctl run.
func containerMounts(wrapper []string) []mount {
	var all []mount
	for i, word := range wrapper {
		volume, ok := strings.CutPrefix(word, "--volume=")
		followsFlag := i > 0 && (wrapper[i-1] == "-v" || wrapper[i-1] == "--volume")
		if !ok && followsFlag {
			volume = word
			ok = true
		}

		parts := strings.Split(volume, ":")
		isBindMount := len(parts) > 1 && path.IsAbs(parts[0]) && path.IsAbs(parts[1])
		if ok && isBindMount {
			all = append(all, mount{container: path.Clean(parts[1]), host: path.Clean(parts[0])})
		}
	}

	return all
}

// refuseHidden returns a refusal if --etcd-servers may be hidden in a script or in a variable with an unknown value.
func (s service) refuseHidden(c systemdunit.Command, all []string) error {
	if script := s.Root() + c.Program; path.IsAbs(script) && textfile.IsScript(s.fsys, script) {
		return sourceOf(c.File).refuse(c.Line, "runs "+c.Program+", which is a script",
			"change the server list by hand, in the script or in the file that it reads")
	}

	for _, word := range all {
		if why := s.WhyUnknown(word); why != "" && !strings.HasPrefix(word, "-") && runsAPIServer(all) {
			return sourceOf(c.File).refuse(c.Line, FlagName+" was not found: "+why, "edit the file by hand")
		}
	}
	return nil
}
