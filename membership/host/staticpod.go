package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/cri"
	"github.com/etcdha/etcdha/internal/node/staticpod"
)

// staticPod is the [manager] of a program that kubelet runs.
type staticPod struct {
	name string

	// inPlace is the manifest's path in kubelet's directory. aside is the path to which the manifest is moved to stop the
	// pod.
	inPlace, aside string
}

func newStaticPod(name string) *staticPod {
	return &staticPod{name: name, inPlace: staticpod.InPlace(name), aside: staticpod.Aside(name)}
}

// check returns an error if a second file, such as etcd.yaml.bak, defines the same pod. kubelet reads every file in its
// manifest directory, and might use the wrong one. The caller sets starts if it is about to start the pod. In that case,
// check also returns an error if the pod's own manifest is invalid.
func (p *staticPod) check(starts bool) error {
	if err := CheckManifests(p.name); err != nil && starts {
		return fail.WithHint(fail.As(fail.ErrUnsafe, err), "as root, correct the file, and repeat the command")
	}

	own := p.manifest()
	for _, other := range otherManifests(p.inPlace) {
		if other.Name == own.name && other.Namespace == own.namespace {
			return fail.WithHint(fail.Unsafef("an extra manifest defines the %s pod, and kubelet may run the pod from that file: %s",
				p.name, other.Path),
				"move that file out of %s, or rename it to %s if no other manifest runs this component", filepath.Dir(other.Path),
				p.inPlace)
		}
	}
	return nil
}

func (p *staticPod) disable(ctx context.Context, c *Control) (reread bool, err error) {
	if !HasContent(p.inPlace) {
		// The error can be ignored here, because Control.Stop itself reports an unreachable container runtime.
		s, _ := p.state(ctx)
		// The manifest is gone, but the pod may still be active if an earlier etcdha process was killed right after it moved
		// the manifest. In that case, kubelet must still reread its manifests.
		return s.active, nil
	}

	// An earlier stop may have left a manifest at p.aside, which the move below would overwrite. Preserve that manifest
	// with a hard link.
	if err := os.Link(p.aside, fmt.Sprintf("%s.%d", p.aside, c.Now().UnixNano())); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	return true, c.move(p.inPlace, p.aside)
}

func (p *staticPod) enable(ctx context.Context, c *Control) (reread bool, err error) {
	if !HasContent(p.inPlace) {
		if err := os.MkdirAll(filepath.Dir(p.inPlace), 0o700); err != nil { // neither kubelet nor kubeadm's phases create this directory
			return false, err
		}
		if err := c.move(p.aside, p.inPlace); err != nil {
			return false, err
		}
		reread = true
	}

	s, _ := p.state(ctx)
	if s.stale { // the old container blocks the ports
		c.Waiting("the " + p.name + " started from the previous manifest is shutting down")
		return true, p.end(ctx, c, etcdGrace)
	}
	return reread || s.run == "" || IsStopped(ctx, "kubelet"), nil
}

// move renames a manifest and syncs both directories, so that a power cut cannot undo the move.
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
	s := state{exists: HasContent(p.inPlace) || HasContent(p.aside), aside: !HasContent(p.inPlace)}
	err := p.withSandboxes(ctx, func(r *cri.Runtime, m manifest, all []cri.Sandbox) error {
		s.active = slices.ContainsFunc(all, cri.Sandbox.Active)
		for _, c := range m.runs(all) {
			d, err := r.Details(ctx, c)
			switch {
			case err != nil: // kubelet has just removed the container
			case c.Running:
				s.run = c.ID
				s.since = d.Started
				s.stale = s.stale || m.differs(d.Args)
			// Count an exit only if the container has actually started. A restart of kubelet can interrupt a container's
			// start, and that container then appears as exited without a start time.
			case c.Exited && !d.Started.IsZero():
				s.exit = c.ID
			}
		}
		return nil
	})
	return s, err
}

func (p *staticPod) pull(ctx context.Context) error {
	if p.manifest().image == "" {
		return nil
	}

	err := p.withSandboxes(ctx, func(r *cri.Runtime, m manifest, _ []cri.Sandbox) error {
		return fail.WithHint(r.EnsureImage(ctx, m.image), "pull or import that image on this host")
	})
	return fail.WithHint(err, "start the container runtime")
}

// log returns the last lines of the newest container's log. If the pod should be running but is not, kubelet's errors
// are appended.
func (p *staticPod) log(ctx context.Context, lines int, untilExit bool) (last []string) {
	// Ignore the error. If the container runtime is down, kubelet's log says so, and that log is appended below.
	_ = p.withSandboxes(ctx, func(r *cri.Runtime, m manifest, all []cri.Sandbox) error {
		for _, c := range slices.Backward(m.runs(all)) {
			if untilExit && !c.Exited {
				continue
			}
			if d, err := r.Details(ctx, c); err == nil && !m.differs(d.Args) && len(last) == 0 {
				last = containerLog(d.LogPath, lines)
			}
		}
		return nil
	})

	s, unknown := p.state(ctx)
	if s.run != "" || !HasContent(p.inPlace) {
		return last
	}

	kubeletLog := journal(ctx, "kubelet", tailLines)
	// Keep only the errors about this pod. Most of kubelet's lines are about the unreachable apiserver.
	if unknown == nil && properties(ctx, "kubelet")["ActiveState"] == "active" {
		m := p.manifest()
		kubeletLog = slices.DeleteFunc(kubeletLog, func(line string) bool {
			isAbout := strings.Contains(line, p.inPlace) || strings.Contains(line, m.namespace+"/"+m.name+"-")
			return !isAbout || !strings.HasPrefix(line, "E") // klog's error lines begin with E
		})
	}

	for _, line := range kubeletLog[max(0, len(kubeletLog)-kubeletLines):] {
		last = append(last, "kubelet: "+line)
	}
	return last
}

// kubeletLines is how many lines of kubelet's log are shown. When kubelet has crashed, three lines cover its fatal error and
// the two lines that systemd logs after it.
const kubeletLines = 3

var errNoRuntime = errors.New("no container runtime socket was found on this host")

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

	m := p.manifest()
	var others []string
	for _, other := range otherManifests(p.inPlace) {
		others = append(others, other.Name)
	}

	all, err := r.StaticPods(ctx, func(namespace, name string) bool { return m.isPod(namespace, name, others) })
	if err != nil {
		return err
	}
	return fn(r, m, all)
}

// manifest reads the pod's manifest file. If the file was deleted, the result has the namespace, pod name and container
// name that kubeadm uses by default.
func (p *staticPod) manifest() manifest {
	for _, path := range []string{p.inPlace, p.aside} {
		if m, err := readManifest(path); err == nil {
			return m
		}
	}
	return manifest{namespace: "kube-system", name: p.name, container: p.name}
}

// otherManifests returns the other manifests that kubelet runs.
func otherManifests(own string) []*staticpod.Pod {
	all, _ := staticpod.All(Root) // a missing directory has no manifests
	return slices.DeleteFunc(all, func(p *staticpod.Pod) bool { return p.Path == own || len(p.Containers) == 0 })
}
