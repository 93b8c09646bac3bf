package etcdservers

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/json"
)

// container is a Pod's container, with its command line and environment resolved.
type container struct {
	corev1.Container

	words         []string // the command line; starts with kube-apiserver if runsAPIServer is true
	runsAPIServer bool
	env           environment
}

// readPod reads the server list from a static pod manifest.
func readPod(src *source, doc any) (*File, error) {
	var pod corev1.Pod
	data, err := json.Marshal(doc)
	if err == nil {
		err = json.Unmarshal(data, &pod)
	}
	if err != nil {
		return nil, src.refuse(0, "is not a valid Pod: "+err.Error(), "repair the file first")
	}

	c, err := findContainer(src, pod.Spec.Containers)
	if err != nil {
		return nil, err
	}

	line := src.lineWith(flagMention)
	value, ok, err := flagValue(c.words)
	if err == nil && !ok {
		err = fmt.Errorf("%s is not a separate argument in container %s", FlagName, c.Name)
	}
	if err != nil {
		return nil, src.refuse(line, err.Error(), "write "+FlagName+"=URL,URL as one item of the command")
	}

	if err := c.env.refuseVariable(src, value); err != nil {
		return nil, err
	}
	servers := Split(value)
	if err := src.checkServers(line, servers); err != nil {
		return nil, err
	}

	args := c.words
	if strings.HasPrefix(args[0], "-") { // the program name comes from the image's entrypoint
		args = append([]string{"kube-apiserver"}, args...)
	}

	return &File{
		Flag: FlagName, Where: "container " + c.Name, Servers: servers, Args: args, Log: "/var/log/pods/kube-system_kube-apiserver-*",
		mounts: mounts(&pod, c), replacements: flagReplacements(value), candidates: []candidate{{*src, StaticPod, canonicalYAML}},
	}, nil
}

// findContainer returns the single container that runs kube-apiserver with --etcd-servers.
func findContainer(src *source, all []corev1.Container) (*container, error) {
	var withFlag, running []*container

	// An unreadable container may be a sidecar, so its error is ignored if another container runs kube-apiserver.
	var readErr error
	for _, spec := range all {
		c := &container{Container: spec}
		if err := c.read(src); err != nil {
			readErr = cmp.Or(readErr, err)
			continue
		}

		if slices.ContainsFunc(c.words, mentionsFlag) {
			withFlag = append(withFlag, c)
		}
		if c.runsAPIServer {
			running = append(running, c)
		}
	}

	line := src.lineWith(flagMention)
	switch {
	case len(running) == 1:
		return running[0], nil
	case readErr != nil:
		return nil, readErr
	case len(withFlag) > 1:
		return nil, src.refuse(line, "several containers have "+FlagName, "put each container into its own Pod")
	case len(withFlag) == 1 && withFlag[0].looksLikeAPIServer():
		return withFlag[0], nil
	case len(withFlag) == 1:
		return nil, src.refuse(line, fmt.Sprintf("container %s runs %s, not kube-apiserver", withFlag[0].Name, withFlag[0].words[0]),
			"pass the kube-apiserver manifest")
	case mentionsFlag(src.data):
		return nil, src.refuse(0, FlagName+" is not in any container's command", "add the flag to the command, or edit the file by hand")
	}
	return nil, fmt.Errorf("%s: %w", src.path, ErrNotFound)
}

// looksLikeAPIServer reports whether the container appears to run kube-apiserver although its command does not name
// that program. The image's entrypoint or a script may start the program.
func (c *container) looksLikeAPIServer() bool {
	return strings.HasPrefix(c.words[0], "-") || strings.Contains(c.Name, "kube-apiserver")
}

// read resolves the container's command line. It leaves c.words empty if the command does not mention --etcd-servers.
func (c *container) read(src *source) error {
	c.readEnvironment()

	var words []string
	for _, word := range slices.Concat(c.Command, c.Args) {
		words = append(words, c.env.expand(word))
	}
	if !slices.ContainsFunc(words, mentionsFlag) {
		return nil
	}

	script, rest, ok := shellScript(words)
	switch {
	case ok && slices.ContainsFunc(rest, mentionsFlag):
		return src.refuse(src.lineWith(flagMention), FlagName+" is an argument of a shell script",
			"write the full kube-apiserver command in the manifest")
	case ok:
		var err error
		words, err = readCommandLine(script, c.env)
		if err != nil {
			return src.refuse(src.lineWith(flagMention), err.Error(), "write the flags as items of the command, or edit the file by hand")
		}
	default:
		if i := slices.IndexFunc(words, braces.MatchString); i >= 0 {
			return src.refuse(src.lineWith(braces),
				"is a template, or needs a shell: kubelet does not expand "+braces.FindString(words[i]),
				"render the template, or write the variable as $(NAME)")
		}
	}

	c.words = words
	if wrapper, _, ok := splitWrapper(words); ok {
		c.words = words[len(wrapper):]
		c.runsAPIServer = true
	}
	return nil
}

// braces matches a shell or template variable of the form ${NAME}.
var braces = regexp.MustCompile(`\$\{\w*\}?`)

// mounts returns the host directories and files that are mounted into a container.
func mounts(pod *corev1.Pod, c *container) []mount {
	hosts := map[string]string{}
	for _, volume := range pod.Spec.Volumes {
		if volume.HostPath != nil {
			hosts[volume.Name] = volume.HostPath.Path
		}
	}

	var all []mount
	for _, m := range c.VolumeMounts {
		if host := hosts[m.Name]; host != "" && m.MountPath != "" {
			all = append(all, mount{container: path.Clean(m.MountPath), host: path.Join(host, m.SubPath)})
		}
	}
	return all
}

// environment holds a container's variables. kubelet expands them as $(NAME), and a shell expands them as $NAME.
type environment struct {
	known      map[string]string
	unknown    map[string]bool // variables whose values come from outside the manifest
	hasEnvFrom bool            // envFrom may define additional variables
}

// readEnvironment reads the container's variables in order, because a value may refer to earlier variables.
func (c *container) readEnvironment() {
	c.env = environment{known: map[string]string{}, unknown: map[string]bool{}, hasEnvFrom: len(c.EnvFrom) > 0}
	for _, v := range c.Env {
		delete(c.env.known, v.Name)
		c.env.unknown[v.Name] = v.ValueFrom != nil
		if v.ValueFrom == nil {
			c.env.known[v.Name] = c.env.expand(v.Value)
		}
	}
}

// reference matches kubelet's variable syntax, $(NAME), and the escaped dollar sign, $$.
var reference = regexp.MustCompile(`\$(\$|\([^)]*\))`)

// expand replaces $(NAME) as kubelet does, and $$ by a dollar sign. Unknown variables stay
// unchanged.
func (env environment) expand(text string) string {
	return reference.ReplaceAllStringFunc(text, func(found string) string {
		if found == "$$" {
			return "$"
		}
		if value, ok := env.known[found[2:len(found)-1]]; ok {
			return value
		}
		return found
	})
}

// refuseVariable refuses a list that contains an unknown variable.
func (env environment) refuseVariable(src *source, value string) error {
	_, rest, ok := strings.Cut(value, "$(")
	name, _, closed := strings.Cut(rest, ")")
	if !ok || !closed {
		return nil
	}

	from := "not set in the manifest"
	if env.unknown[name] || env.hasEnvFrom {
		from = "set outside of the manifest"
	}
	return src.refuse(src.lineWith(flagMention), fmt.Sprintf("the server list is in the variable %s, which is %s", name, from),
		"change the variable where it is defined, or write the server list directly into the manifest")
}
