package host

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/cri"
)

// manifest is what identifies the container of a static pod's program, which is its first one.
type manifest struct {
	namespace, name, container string
	args                       []string // command and args
}

// readManifest reports whether a file is a manifest, and returns it.
func readManifest(path string) (manifest, bool) {
	var pod struct {
		Metadata struct{ Name, Namespace string }
		Spec     struct {
			Containers []struct {
				Name          string
				Command, Args []string
			}
		}
	}
	text, err := os.ReadFile(path)
	if err != nil || yaml.Unmarshal(text, &pod) != nil || len(pod.Spec.Containers) == 0 {
		return manifest{}, false
	}
	c := pod.Spec.Containers[0]
	return manifest{namespace: cmp.Or(pod.Metadata.Namespace, "default"), name: pod.Metadata.Name, container: c.Name, args: slices.Concat(c.Command, c.Args)}, true
}

// isPod reports whether a static pod is that of the manifest. kubelet appends the name of the node, which can be any, so the pod of another
// manifest, such as etcd-events, can begin with this name, too.
func (m manifest) isPod(namespace, name string, otherManifests []string) bool {
	isLonger := func(other string) bool { return len(other) > len(m.name) && strings.HasPrefix(name, other+"-") }
	return namespace == m.namespace && strings.HasPrefix(name, m.name+"-") && !slices.ContainsFunc(otherManifests, isLonger)
}

// runs returns the containers of the program, the oldest first.
func (m manifest) runs(all []cri.Sandbox) (runs []cri.Container) {
	for _, s := range all {
		for _, c := range s.Containers {
			if c.Name == m.container {
				runs = append(runs, c)
			}
		}
	}
	slices.SortFunc(runs, func(a, b cri.Container) int { return a.Created.Compare(b.Created) })
	return runs
}

// differs reports whether the command line of a process shows that it is not of this manifest. The entrypoint of an image can come first, and
// kubelet replaces $(NAME) and $$.
func (m manifest) differs(process []string) bool {
	if len(process) == 0 {
		return false
	}
	own := process[max(0, len(process)-len(m.args)):]
	return !slices.EqualFunc(m.args, own, func(want, got string) bool { return want == got || strings.Contains(want, "$") })
}
