package kubeadm

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/staticpod"
)

// namedIn returns the host paths of the files that a pod names in the given flags.
func namedIn(p *staticpod.Pod, flags []string) (names []string) {
	for _, c := range p.Containers {
		for i, word := range c.Args {
			flag, value, inline := strings.Cut(strings.TrimLeft(word, "-"), "=")
			if !strings.HasPrefix(word, "-") || !slices.Contains(flags, flag) {
				continue
			}

			if !inline && i+1 < len(c.Args) {
				value = c.Args[i+1]
			}
			if value != "" { // an empty value is the same as an absent flag
				onHost, _ := c.Mounts.OnHost(value)
				names = append(names, cmp.Or(onHost, path.Clean(value)))
			}
		}
	}
	return names
}
