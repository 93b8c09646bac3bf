package host

import (
	"cmp"
	"context"
	"time"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/kubeprocess"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// Program is a program of the control plane on this host. A [Control] stops and starts it.
type Program struct {
	// Name is the name of the program, such as "etcd". Its unit and its manifest have the same base name.
	Name string

	manager  manager       // nil if neither kubelet nor systemd starts the program
	grace    time.Duration // time between SIGTERM and SIGKILL
	optional bool          // true if it is not an error for a host to lack the program
	foreign  bool          // not part of the control plane, so its failure does not fail a restart

	// setup describes how the host runs this program, if the program is an etcd. For any other program, setup is nil.
	setup *etcdflags.Setup

	// client is set only if this Program is an etcd in a static pod. It returns the local kube-apiserver pod that uses only
	// this etcd, or nil if the host has no such pod. That kube-apiserver hangs while the etcd is down.
	client func() *Program

	// evidence looks for a sign that the program is running, such as a db that is in use. It does not ask kubelet or systemd.
	// It returns a description of the sign, or "" if it finds none. The field is nil if the program has no such check.
	evidence func() string

	// isConclusive is true if a sign found by the evidence function proves that the program is running, whatever kubelet or
	// systemd reports. It is false if the sign could come from an unrelated Pod. Such a weak sign is used only when the
	// program's state cannot be read from the container runtime or systemd.
	isConclusive bool

	// answers reports whether the program answers a client. It may be nil.
	answers func(context.Context) bool

	// obstacle looks for a problem on the host, such as a full disk, that keeps the program from running. It returns the
	// problem as an error, or nil if it finds none. The field may be nil.
	obstacle func(context.Context) error
}

// A manager controls one program through kubelet or systemd.
type manager interface {
	// check returns an error if two static pod manifests define the program. The caller sets starts if it is about to start
	// the program. In that case, check also returns an error if the program's manifest is invalid.
	check(starts bool) error

	// disable keeps the program from starting again, and enable undoes that. Both report whether kubelet must reread
	// its manifests.
	disable(ctx context.Context, c *Control) (reread bool, err error)
	enable(ctx context.Context, c *Control) (reread bool, err error)

	// end asks the program's processes to stop. It kills any process that is still running after the grace period.
	end(ctx context.Context, c *Control, grace time.Duration) error

	state(ctx context.Context) (state, error)

	// log returns the last lines of the program's log. If untilExit is true, log omits the output of a process that is still
	// running, so that the lines end with the program's last exit.
	log(ctx context.Context, lines int, untilExit bool) []string
}

// state is the state of a program, as its manager reports it.
type state struct {
	exists bool      // the program has a manifest or a unit
	aside  bool      // the manifest is not in kubelet's directory
	active bool      // the program is running or starting
	run    string    // ID of the running process or container, or ""
	since  time.Time // when the running process started, or zero if unknown
	stale  bool      // the running process was started from an outdated manifest

	// exit is an opaque value that changes each time the program exits. It is "" if no exit is known.
	exit string

	gaveUp bool // the program has exited, and is not restarted immediately
}

const (
	// etcdGrace is the time that etcd gets to finish its requests and transfer its leadership. Killing etcd sooner
	// loses nothing, because its WAL has every acknowledged write.
	etcdGrace = 10 * time.Second

	// apiServerGrace is the time that an apiserver gets to shut down before it is killed. The time is short for two
	// reasons. An apiserver has no state to save. And an apiserver whose etcd is down would use up the whole time, however
	// long it is.
	apiServerGrace = 2 * time.Second
)

// Etcd returns the Program for this host's etcd. It does so even if etcd has neither a static pod manifest nor a systemd
// unit, because a container can keep running after its manifest was deleted.
func Etcd() *Program { return ProgramOf(etcdflags.OfHost("/")) }

// Events returns the second etcd of this host, in which kube-apiserver keeps events.
func Events() *Program { return ProgramOf(etcdflags.OfEvents("/")) }

// ProgramOf returns the Program for the etcd that setup describes.
func ProgramOf(setup *etcdflags.Setup) *Program {
	dir := setup.DataDir()
	if setup.Path == "" && setup.Name != etcdflags.Events { // an etcd started by hand may use the default directory
		dir = cmp.Or(dir, datadir.Default)
	}
	return etcdOf(setup, setup.Path != "" && setup.Image == "", dir)
}

func etcdOf(setup *etcdflags.Setup, isUnit bool, dataDir string) *Program {
	p := &Program{Name: cmp.Or(setup.Name, "etcd"), setup: setup, grace: etcdGrace, isConclusive: true, evidence: func() string {
		if datadir.InUse(datadir.In(dataDir).DB) {
			return "data directory " + dataDir + " is in use by a running etcd"
		}
		return ""
	}}

	p.obstacle = func(ctx context.Context) error { return obstacleOf(ctx, p, setup, dataDir) }
	if client, source := FindEtcd(nil, setup, CertificatesDir()); source != "" && len(client.Endpoints) > 0 {
		p.answers = func(ctx context.Context) bool { return client.Answers(ctx, client.Endpoints[0]) == nil }
	}

	if isUnit {
		p.manager = unit(p.Name)
		return p
	}

	pod := newStaticPod(p.Name)
	if setup.Path != "" && setup.Path != pod.inPlace {
		pod.aside = setup.Path
	}
	p.manager = pod
	p.client = stackedAPIServer
	return p
}

// stackedAPIServer returns the enabled static pod of a kube-apiserver that uses only the etcd of this host, or nil.
func stackedAPIServer() *Program {
	f := FindAPIServer()
	isEnabledPod := f != nil && f.Form == etcdservers.StaticPod && f.Path != StoppedAPIServer
	if !isEnabledPod || !IsStacked(f) {
		return nil
	}
	return &Program{Name: "kube-apiserver", manager: newStaticPod("kube-apiserver")}
}

// APIServer returns this host's kube-apiserver, kube-controller-manager and kube-scheduler, in that order. They restart
// together, because the controllers cache objects that a restored etcd may lack, and read their certificates only at
// startup.
func APIServer(ctx context.Context) []*Program {
	all := []*Program{OnlyAPIServer(ctx)}
	for _, name := range []string{"kube-controller-manager", "kube-scheduler"} {
		all = append(all, &Program{Name: name, manager: managerOf(ctx, name), grace: apiServerGrace, optional: true})
	}
	return all
}

// OnlyAPIServer returns the kube-apiserver of this host, without its controllers.
func OnlyAPIServer(ctx context.Context) *Program {
	const name = "kube-apiserver"
	return &Program{Name: name, manager: managerOf(ctx, name), grace: apiServerGrace, evidence: func() string {
		if pid := kubeprocess.Find("/proc", kubeprocess.IsAPIServer); pid != "" {
			return "process " + pid + " is a kube-apiserver"
		}
		return ""
	}}
}

func managerOf(ctx context.Context, name string) manager {
	pod := newStaticPod(name)
	if !HasContent(pod.inPlace) && isLoaded(ctx, name) {
		return unit(name)
	}
	return pod
}

// Runs reports whether the program is running or starting.
func (p *Program) Runs(ctx context.Context) bool {
	s, unknown := p.manager.state(ctx)
	return s.active || unknown != nil && p.hasEvidence()
}

// HasProcess reports whether the program has a running process right now. While the program is waiting to be restarted,
// HasProcess returns false, whereas [Program.Runs] returns true.
func (p *Program) HasProcess(ctx context.Context) bool {
	s, unknown := p.manager.state(ctx)
	return s.run != "" || unknown != nil && p.hasEvidence()
}

func (p *Program) hasEvidence() bool { return p.evidence != nil && p.evidence() != "" }

// timeToSettle returns how long the program must run to count as started. The time is longer for an etcd container that
// has not opened its db. Such an etcd may already have exited, although the container runtime still reports it as running.
func (p *Program) timeToSettle(s state) time.Duration {
	isContainer := !s.since.IsZero()
	if isContainer && p.isConclusive && p.evidence() == "" {
		return exitDelay
	}
	return settleTime
}

// isServing reports whether the program has opened its data and answers clients. An etcd reaches this state only after the
// other members have accepted it into the cluster.
func (p *Program) isServing(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, pollInterval)
	defer cancel()
	return p.answers != nil && p.evidence() != "" && p.answers(ctx)
}

// Prepare checks that the program's manifest allows a restart. For a static pod, it also pulls a missing image.
func (p *Program) Prepare(ctx context.Context) error {
	if err := p.manager.check(true); err != nil {
		return err
	}
	if pod, ok := p.manager.(*staticPod); ok {
		return pod.pull(ctx)
	}
	return nil
}

// User returns the user as which systemd runs the program, or the runAsUser of etcd's static pod. Otherwise, it returns "".
func (p *Program) User(ctx context.Context) string {
	if u, ok := p.manager.(unit); ok {
		return cmp.Or(properties(ctx, string(u))["User"], "root")
	}
	if p.setup != nil {
		return p.setup.User()
	}
	return ""
}

// Exists reports whether the host has a manifest or a unit of the program.
func (p *Program) Exists(ctx context.Context) bool {
	if p.manager == nil {
		return false
	}
	s, _ := p.manager.state(ctx) // s.exists is valid even without a container runtime
	return s.exists
}

// Log returns the last lines of the program's log, or none if it has no log that can be read.
func (p *Program) Log(ctx context.Context, lines int) []string {
	if p.manager == nil {
		return nil
	}
	return p.manager.log(ctx, lines, false)
}
