package etcdflags

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/staticpod"
)

// etcdImage matches the name of an etcd image, but not a volume or a container name.
var etcdImage = regexp.MustCompile(`^\w[^=]*/[\w-]*etcd[\w-]*(:[\w.-]+)?(@sha256:\w+)?$|^etcd:[\w.-]+$`)

// enterContainer returns the command and the environment inside the container that a unit starts with docker, podman or
// nerdctl. It records the image and the volumes in s. If the unit starts no container, enterContainer returns u
// unchanged.
func (s *Setup) enterContainer(u service) service {
	if len(u.command) == 0 || !slices.Contains([]string{"docker", "podman", "nerdctl"}, path.Base(u.command[0])) {
		return u
	}

	s.volumes = staticpod.Mounts{"/": ""}
	image := slices.IndexFunc(u.command, func(word string) bool { return etcdImage.MatchString(word) && !strings.Contains(word, ":/") })
	if image < 0 {
		return u
	}

	options := settings(u.command[:image])
	inside := service{command: u.command[image+1:], environment: make(map[string]string)}
	if len(inside.command) == 0 || strings.HasPrefix(inside.command[0], "-") {
		inside.command = append([]string{"etcd"}, inside.command...)
	}

	s.unitImage = u.command[image]
	s.addVolumes(options)
	for _, user := range append(options["u"], options["user"]...) {
		if id, _, _ := strings.Cut(user, ":"); strings.Trim(id, "0123456789") == "" { // a name is one of the image's users
			s.containerUser = id
		}
	}

	for _, file := range options["env-file"] {
		maps.Copy(inside.environment, assignments(s.read(file)))
	}
	for _, variable := range append(options["e"], options["env"]...) {
		name, value, _ := strings.Cut(variable, "=")
		inside.environment[name] = cmp.Or(value, u.environment[name])
	}

	return inside
}

// addVolumes records the volumes from the options "-v HOST:CONTAINER[:OPTIONS]" and "--mount source=HOST,target=CONTAINER".
func (s *Setup) addVolumes(options map[string][]string) {
	for _, volume := range append(options["v"], options["volume"]...) {
		if parts := strings.Split(volume, ":"); len(parts) > 1 {
			s.volumes[path.Clean(parts[1])] = parts[0]
		}
	}

	for _, mount := range options["mount"] {
		m := assignments(strings.ReplaceAll(mount, ",", "\n"))
		s.volumes[path.Clean(cmp.Or(m["target"], m["destination"], m["dst"]))] = cmp.Or(m["source"], m["src"])
	}
}

// assignments parses the NAME=VALUE lines of a text, such as an --env-file. It strips quotes from the values.
func assignments(text string) map[string]string {
	all := make(map[string]string)
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok && !strings.HasPrefix(name, "#") {
			all[name] = strings.Trim(value, `"'`)
		}
	}
	return all
}
