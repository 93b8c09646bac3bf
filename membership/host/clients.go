package host

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/node/staticpod"
)

// Clients returns the running static pods that mount a certificate or kubeconfig which kubeadm renews. Such a pod may
// need a restart after a renewal, because it may read the file only at startup. kube-vip does that with admin.conf.
//
// The result omits the programs that [Etcd] and [APIServer] return. Pass the result only to [Control.Restart].
func Clients(ctx context.Context) (all []*Program) {
	renewed := renewedFiles()
	for _, pod := range OtherPods() {
		if !pod.Restarts || !mountsAny(pod, renewed) {
			continue
		}

		manager := &staticPod{name: pod.Name, inPlace: pod.Path}
		// Include a pod that is running. Also include a pod whose state is unknown, so that Restart reports the error.
		if s, unknown := manager.state(ctx); s.run != "" || unknown != nil {
			all = append(all, &Program{Name: pod.Name, manager: manager, grace: etcdGrace, foreign: true})
		}
	}
	return all
}

// OtherPods returns the static pods of this host that are not a part of kubeadm's control plane.
func OtherPods() []*staticpod.Pod {
	return slices.DeleteFunc(otherManifests(""), func(pod *staticpod.Pod) bool { return slices.Contains(kubeadm.Pods(), pod.Name) })
}

// renewedFiles returns the files that kubeadm certs renew writes, and the kubeconfig of kubelet.
func renewedFiles() []string { return append(kubeadm.Kubeconfigs(), kubeadm.Certificates(Root)...) }

func mountsAny(pod *staticpod.Pod, files []string) bool {
	for _, c := range pod.Containers {
		for _, source := range c.Mounts {
			if filepath.IsAbs(source) && slices.ContainsFunc(files, func(file string) bool { return pathContains(source, file) }) {
				return true
			}
		}
	}
	return false
}

// pathContains reports whether source is the file itself or one of its parent directories. Symbolic links are followed.
func pathContains(source, file string) bool {
	// If Stat fails, mounted is nil, and os.SameFile below returns false.
	mounted, _ := os.Stat(source)
	resolved, err := filepath.EvalSymlinks(file)
	if err != nil {
		return false
	}

	for name, last := resolved, ""; name != last; name, last = filepath.Dir(name), name {
		if info, _ := os.Stat(name); os.SameFile(mounted, info) {
			return true
		}
	}
	return false
}

// awaitStart waits until a program runs. If a pod returned by [Clients] fails to start, awaitStart prints the error
// instead of returning it. Such a pod may keep exiting until the Kubernetes API is available again.
func (c *Control) awaitStart(ctx context.Context, p *Program, before state) error {
	switch err := c.await(ctx, p, c.startProbe(ctx, p, before)); {
	case err != nil && !p.foreign:
		return withCause(ctx, err, p)
	case err != nil:
		c.Did("stopped waiting for " + p.Name + " to start, but kubelet keeps trying to start it. The wait ended with: " + err.Error())
	case p.foreign:
		c.Did(p.Name + " was restarted, because it mounts a certificate managed by kubeadm")
	}
	return ctx.Err()
}
