package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/cri"
)

// kubelet runs what is in manifestDir, and nothing that is only in asideDir.
const (
	manifestDir = "/etc/kubernetes/manifests"
	asideDir    = "/etc/kubernetes"
)

// staticPod is the [manager] of a program that kubelet runs.
type staticPod struct {
	name           string
	inPlace, aside string // the paths of its manifest
}

func newStaticPod(name string) *staticPod {
	return &staticPod{name: name, inPlace: filepath.Join(manifestDir, name+".yaml"), aside: filepath.Join(asideDir, name+".yaml")}
}

func (p *staticPod) disable(ctx context.Context, c *Control) (reread bool, err error) {
	if !HasContent(p.inPlace) {
		s, _ := p.state(ctx) // the wait reports a runtime that does not answer
		return s.active, nil // an earlier call may have ended after the move
	}
	if _, err := os.Lstat(p.aside); err == nil {
		if err := os.Rename(p.aside, fmt.Sprintf("%s.%d", p.aside, c.Now().UnixNano())); err != nil {
			return false, err
		}
	}
	return true, c.move(p.inPlace, p.aside)
}

func (p *staticPod) enable(ctx context.Context, c *Control) (reread bool, err error) {
	if !HasContent(p.inPlace) {
		if err := c.move(p.aside, p.inPlace); err != nil {
			return false, err
		}
		reread = true
	}
	s, _ := p.state(ctx)
	if s.stale { // it holds the ports of the new one
		c.Waiting("the " + p.name + " of an earlier manifest ends")
		return true, p.end(ctx, c, etcdGrace)
	}
	return reread || s.run == "" || IsStopped(ctx, "kubelet"), nil
}

// move renames a manifest durably: it must not come back after a power cut.
func (c *Control) move(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	c.Did(from + " is now " + to)
	return errors.Join(atomicfile.SyncDir(filepath.Dir(from)), atomicfile.SyncDir(filepath.Dir(to)))
}

func (p *staticPod) end(ctx context.Context, _ *Control, grace time.Duration) error {
	return p.withSandboxes(ctx, func(r *cri.Runtime, _ manifest, all []cri.Sandbox) error {
		for _, s := range all {
			if !s.Active() {
				continue
			}
			if err := r.Stop(ctx, s, grace); err != nil {
				return err
			}
		}
		return nil
	})
}

func (p *staticPod) state(ctx context.Context) (state, error) {
	s := state{exists: HasContent(p.inPlace) || HasContent(p.aside)}
	err := p.withSandboxes(ctx, func(r *cri.Runtime, m manifest, all []cri.Sandbox) error {
		s.active = slices.ContainsFunc(all, cri.Sandbox.Active)
		for _, c := range m.runs(all) {
			if c.Exited {
				s.exit = c.ID
			}
			if !c.Running {
				continue
			}
			if d, err := r.Details(ctx, c); err == nil { // otherwise kubelet has just removed it
				s.run, s.since, s.stale = c.ID, d.Started, s.stale || m.differs(d.Args)
			}
		}
		return nil
	})
	return s, err
}

// log returns the end of the log of the newest container, or that of kubelet if it has made none from this manifest.
func (p *staticPod) log(ctx context.Context, lines int) (last []string) {
	_ = p.withSandboxes(ctx, func(r *cri.Runtime, m manifest, all []cri.Sandbox) error { // without the runtime, kubelet's log says why
		for _, c := range slices.Backward(m.runs(all)) {
			if d, err := r.Details(ctx, c); err == nil && !m.differs(d.Args) && len(last) == 0 {
				last = containerLog(d.LogPath, lines)
			}
		}
		return nil
	})
	if len(last) == 0 || IsStopped(ctx, "kubelet") && HasContent(p.inPlace) {
		last = append(last, journal(ctx, "kubelet", lines)...)
	}
	return last
}

var errNoRuntime = errors.New("this host shows no socket of a container runtime")

// withSandboxes calls fn with the manifest of the pod, and all of its sandboxes.
func (p *staticPod) withSandboxes(ctx context.Context, fn func(*cri.Runtime, manifest, []cri.Sandbox) error) error {
	socket := cri.Socket(Root)
	if socket == "" {
		return errNoRuntime
	}
	r, err := cri.Open(socket)
	if err != nil {
		return err
	}
	defer r.Close()
	m, found := readManifest(p.inPlace)
	if !found {
		m, _ = readManifest(p.aside)
	}
	m.name, m.container = cmp.Or(m.name, p.name), cmp.Or(m.container, p.name) // as kubeadm has them
	if !found && m.namespace == "" {
		m.namespace = "kube-system"
	}
	others := otherPodNames(p.inPlace)
	all, err := r.StaticPods(ctx, func(namespace, name string) bool { return m.isPod(namespace, name, others) })
	if err != nil {
		return err
	}
	return fn(r, m, all)
}

// otherPodNames returns the names in the other manifests that kubelet has.
func otherPodNames(own string) (names []string) {
	files, _ := os.ReadDir(manifestDir) // without the directory, there are none
	for _, f := range files {
		path := filepath.Join(manifestDir, f.Name())
		if m, found := readManifest(path); found && path != own && !strings.HasPrefix(f.Name(), ".") {
			names = append(names, m.name)
		}
	}
	return names
}
