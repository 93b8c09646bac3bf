package etcdflags

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

// Setup is how a host is set up to run etcd: by the manifest of a static pod, or by a unit of systemd.
type Setup struct {
	Path  string   // of the manifest or unit; "" if the host has neither
	Flags []string // all settings
	Image string   // of the manifest; "" for a unit

	name  string // of the unit and the manifest, without their extensions
	host  fs.FS
	texts map[string]string // the files with the settings, by path
}

// Manifest is where kubelet finds the manifest of etcd.
const Manifest = "/etc/kubernetes/manifests/etcd.yaml"

// unitDirs are the directories of units, by descending priority. An image without systemd can have the unit in /root.
var unitDirs = []string{"/etc/systemd/system", "/run/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system", "/root"}

// OfHost returns the setup of the host with this root directory. A manifest that was moved aside counts if kubelet has no other one, and systemd
// does not start etcd at boot. An empty one does not count: a shell has opened it for the output of a command.
func OfHost(root string) *Setup { return setupOf(os.DirFS(root), "etcd", nil) }

// Events is the name of a second etcd for the events of Kubernetes, as Kubespray has it.
const Events = "etcd-events"

// OfEvents is [OfHost] for [Events].
func OfEvents(root string) *Setup { return setupOf(os.DirFS(root), Events, nil) }

// setupOf returns the setup of a host on which some files have other texts.
func setupOf(host fs.FS, program string, texts map[string]string) *Setup {
	var units []string
	for _, dir := range unitDirs {
		units = append(units, path.Join(dir, program+".service"))
	}
	aside := "/etc/kubernetes/" + program + ".yaml"
	names := []string{path.Join(path.Dir(Manifest), program+".yaml"), aside, aside + ".old"}
	if enabled, _ := fs.Glob(host, "etc/systemd/system/*.wants/"+program+".service"); len(enabled) > 0 {
		names = slices.Insert(names, 1, units...)
	}
	for _, name := range append(names, units...) {
		s := &Setup{Path: name, name: program, host: host, texts: maps.Clone(texts)}
		if path.Ext(name) == ".service" {
			s.readUnit()
		} else {
			s.readManifest()
		}
		if len(s.Flags) > 0 {
			return s
		}
	}
	return &Setup{}
}

// read returns the text of a file, or "" if it cannot be read.
func (s *Setup) read(name string) string {
	if text, known := s.texts[name]; known {
		return text
	}
	data, err := fs.ReadFile(s.host, strings.TrimPrefix(path.Clean(name), "/"))
	if err != nil {
		return ""
	}
	if s.texts == nil {
		s.texts = make(map[string]string)
	}
	s.texts[name] = string(data)
	return string(data)
}

func (s *Setup) readManifest() {
	var pod struct {
		Spec struct {
			Containers []struct {
				Image         string
				Command, Args []string
				Env           []struct{ Name, Value string }
			}
		}
	}
	if err := yaml.Unmarshal([]byte(s.read(s.Path)), &pod); err != nil || len(pod.Spec.Containers) == 0 || pod.Spec.Containers[0].Image == "" {
		return
	}
	c := pod.Spec.Containers[0]
	var environment []string
	for _, v := range c.Env {
		environment = append(environment, v.Name+"="+v.Value)
	}
	s.Flags, s.Image = slices.Concat(fromEnvironment(environment), c.Command, c.Args), c.Image
}

// readUnit reads a unit, its drop-ins, and the files that they name.
func (s *Setup) readUnit() {
	text := s.read(s.Path)
	if text == "" {
		return
	}
	for _, name := range s.dropIns() {
		text += "\n" + s.read(name)
	}
	host, _ := os.Hostname()
	specifiers := strings.NewReplacer("%%", "%", "%H", host, "%n", s.name+".service", "%N", s.name, "%p", s.name, "%i", "")
	set := make(map[string][]string) // the values of each setting
	for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", " ")) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		set[key] = append(set[key], specifiers.Replace(value))
		if value == "" { // it removes the earlier ones
			set[key] = nil
		}
	}
	environment := assignments(strings.Join(assignment.FindAllString(strings.Join(set["Environment"], " "), -1), "\n"))
	for _, file := range set["EnvironmentFile"] {
		maps.Copy(environment, assignments(s.read(strings.TrimPrefix(file, "-"))))
	}
	for _, name := range slices.Sorted(maps.Keys(environment)) {
		s.Flags = append(s.Flags, fromEnvironment([]string{name + "=" + environment[name]})...)
	}
	s.Flags = append(s.Flags, expand(words(strings.Join(set["ExecStart"], " ")), environment)...)
	if file, ok := Value(s.Flags, "config-file"); ok { // beside it, etcd ignores all other settings
		s.Flags, _ = inFile([]byte(s.read(file)))
	}
}

// dropIns returns the drop-ins of the unit in the order in which systemd reads them.
func (s *Setup) dropIns() (names []string) {
	for _, dir := range slices.Backward(unitDirs) {
		found, _ := fs.Glob(s.host, filepath.Join(dir, s.name+".service.d", "*.conf")[1:])
		for _, name := range found {
			names = append(slices.DeleteFunc(names, func(n string) bool { return path.Base(n) == path.Base(name) }), "/"+name)
		}
	}
	slices.SortFunc(names, func(a, b string) int { return strings.Compare(path.Base(a), path.Base(b)) })
	return names
}

// words splits a text at spaces. The settings that matter here have none.
func words(s string) []string {
	return strings.Fields(strings.NewReplacer(`\"`, "", `"`, "", `'`, "").Replace(s))
}

// assignment is a word of Environment=, which can have spaces in quotes.
var assignment = regexp.MustCompile(`(?:[^\s"']|"[^"]*"|'[^']*')+`)

// assignments returns the variables in the lines of an environment file. Spaces after a quoted value do not belong to it.
func assignments(text string) map[string]string {
	all := make(map[string]string)
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		name, value, _ := strings.Cut(strings.Trim(line, `"'`), "=")
		if value != "" && strings.Contains(`"'`, value[:1]) {
			quoted, rest, _ := strings.Cut(value[1:], value[:1])
			value = quoted + strings.TrimSpace(rest)
		}
		all[name] = strings.Join(words(value), " ")
	}
	return all
}

var variable = regexp.MustCompile(`\$\{\w+\}`)

// expand replaces the variables in a command line as systemd does: $NAME by any number of words, and ${NAME} also inside a word. Unknown ones
// stay as they are.
func expand(command []string, known map[string]string) (all []string) {
	for _, word := range command {
		name, alone := strings.CutPrefix(word, "$")
		if value, ok := known[name]; alone && ok {
			all = append(all, words(value)...)
			continue
		}
		all = append(all, variable.ReplaceAllStringFunc(word, func(found string) string {
			if value, ok := known[strings.Trim(found, "${}")]; ok {
				return value
			}
			return found
		}))
	}
	return all
}

// Value returns the value of a setting, or "".
func (s *Setup) Value(name string) string {
	value, _ := Value(s.Flags, name)
	return value
}
