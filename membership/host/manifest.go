package host

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/cri"
	"github.com/etcdha/etcdha/internal/node/staticpod"
)

// manifest identifies the main container of a static pod, which is the pod's first container.
type manifest struct {
	namespace, name, container string
	image                      string
	args                       []string // command and args
}

// CheckManifests returns an error if the manifest of one of these programs exists, but is invalid or unreadable.
func CheckManifests(programs ...string) error {
	for _, name := range programs {
		path := staticpod.InPlace(name)
		if _, err := readManifest(path); err != nil && HasContent(path) {
			return err
		}
	}
	return nil
}

func readManifest(path string) (manifest, error) {
	pod, err := staticpod.Read(Root, path)
	if err != nil {
		return manifest{}, err
	}
	c, err := pod.Main()
	return manifest{namespace: pod.Namespace, name: pod.Name, container: c.Name, image: c.Image, args: c.Args}, err
}

// isPod reports whether the static pod with the given namespace and name was created from manifest m.
//
// kubelet names a static pod NAME-NODE, where NAME comes from the manifest. The prefix "NAME-" alone is ambiguous: the pod
// "etcd-events-cp1" matches both "etcd" and "etcd-events". So isPod returns false if a longer NAME matches too.
// otherManifests lists the NAME of every other manifest.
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

// differs reports whether a process was started with other arguments than this manifest has. It ignores extra leading
// arguments, which come from the image's entrypoint. It also ignores arguments that contain "$", because kubelet expands
// $(NAME) and $$.
func (m manifest) differs(process []string) bool {
	if len(process) == 0 {
		return false
	}
	own := process[max(0, len(process)-len(m.args)):]
	return !slices.EqualFunc(m.args, own, func(want, got string) bool { return want == got || strings.Contains(want, "$") })
}
