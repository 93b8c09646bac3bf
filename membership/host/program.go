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
	Name string // such as "etcd": also that of its unit, and of its manifest without ".yaml"

	manager  manager       // nil: something else starts it
	grace    time.Duration // between SIGTERM and SIGKILL
	optional bool          // a host may lack it
	foreign  bool          // it is not of the control plane, so its faults do not fail a restart

	// setup is how the host runs an etcd. It is nil for other programs.
	setup *etcdflags.Setup

	// client returns a static pod on this host that hangs without this program, or nil. It may be nil.
	client func() *Program

	// sign returns what shows that the program runs, or "", without asking its manager. It is nil if nothing would show that.
	sign func() string
	// exact is true if the sign counts whatever the manager says. Otherwise a Pod can cause it, and it counts only while the manager does not answer.
	exact bool
	// answers reports whether the program answers a client. It may be nil.
	answers func(context.Context) bool
	// obstacle returns why the host cannot run the program, if it finds a cause. It may be nil.
	obstacle func(context.Context) error
}

// manager is kubelet or systemd, for one program.
type manager interface {
	// check returns an error if the program has a second manifest. If starts is true, it also rejects an invalid manifest.
	check(starts bool) error
	// disable makes sure that nothing starts the program again, and enable undoes that. Both report whether kubelet has to read its manifests anew.
	disable(ctx context.Context, c *Control) (reread bool, err error)
	enable(ctx context.Context, c *Control) (reread bool, err error)
	// end ends the processes that run now, within grace.
	end(ctx context.Context, c *Control, grace time.Duration) error
	state(ctx context.Context) (state, error)
	log(ctx context.Context, lines int) []string
}

// state is what a manager reports of a program.
type state struct {
	exists bool      // it has a manifest or a unit
	aside  bool      // its manifest is where kubelet does not look
	active bool      // it runs, or a start is under way
	run    string    // identifies the process that runs; "": none does
	since  time.Time // when that process started; zero: not known
	stale  bool      // that process is of another manifest than the one in place
	exit   string    // identifies its last end; "": none is known
	gaveUp bool      // it has ended, and the manager does not start it again at once
}

const (
	// etcdGrace lets etcd end its requests and hand over the leadership. It does not need that: its WAL has all that it has acknowledged.
	etcdGrace = 10 * time.Second
	// apiServerGrace is short, because an apiserver has no state, and without etcd it would use any grace period.
	apiServerGrace = 2 * time.Second
)

// Etcd returns the etcd of this host. If the host has neither a manifest nor a unit, a container of a deleted manifest may still run.
func Etcd() *Program { return ProgramOf(etcdflags.OfHost("/")) }

// Events returns the second etcd of this host, in which kube-apiserver keeps events.
func Events() *Program { return ProgramOf(etcdflags.OfEvents("/")) }

// ProgramOf returns the etcd of a setup.
func ProgramOf(setup *etcdflags.Setup) *Program {
	dir := setup.DataDir()
	if setup.Path == "" && setup.Name != etcdflags.Events { // an etcd that was started by hand may use it
		dir = cmp.Or(dir, datadir.Default)
	}
	return etcdOf(setup, setup.Path != "" && setup.Image == "", dir)
}

func etcdOf(setup *etcdflags.Setup, isUnit bool, dataDir string) *Program {
	p := &Program{Name: cmp.Or(setup.Name, "etcd"), setup: setup, grace: etcdGrace, exact: true, sign: func() string {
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

// APIServer returns the kube-apiserver of this host, and then its controllers. They stop and start with it, because they remember objects that a
// restored etcd may not have, and read their certificates only when they start.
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
	return &Program{Name: name, manager: managerOf(ctx, name), grace: apiServerGrace, sign: func() string {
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

// Runs reports whether the program runs, or a start of it is under way.
func (p *Program) Runs(ctx context.Context) bool {
	s, unknown := p.manager.state(ctx)
	return s.active || unknown != nil && p.sign != nil && p.sign() != ""
}

// HasProcess reports whether the program runs now. Unlike [Program.Runs], it is false between two starts.
func (p *Program) HasProcess(ctx context.Context) bool {
	s, unknown := p.manager.state(ctx)
	return s.run != "" || unknown != nil && p.sign != nil && p.sign() != ""
}

// timeToSettle returns how long the program has to run to count as started. A container without its sign may have ended already.
func (p *Program) timeToSettle(s state) time.Duration {
	isContainer := !s.since.IsZero()
	if isContainer && p.exact && p.sign() == "" {
		return exitDelay
	}
	return settleTime
}

// isServing reports whether the program has opened its data and answers. etcd does so only after its cluster has accepted it.
func (p *Program) isServing(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, pollInterval)
	defer cancel()
	return p.answers != nil && p.sign() != "" && p.answers(ctx)
}

// Prepare returns an error if the program could not be stopped and started as it is set up. It pulls the image of a static pod if that is missing.
func (p *Program) Prepare(ctx context.Context) error {
	if err := p.manager.check(true); err != nil {
		return err
	}
	if pod, ok := p.manager.(*staticPod); ok {
		return pod.pull(ctx)
	}
	return nil
}

// User returns the user as which systemd runs the program, or "" if it is not a unit.
func (p *Program) User(ctx context.Context) string {
	if u, ok := p.manager.(unit); ok {
		return cmp.Or(properties(ctx, string(u))["User"], "root")
	}
	return ""
}

// Exists reports whether the host has a manifest or a unit of the program.
func (p *Program) Exists(ctx context.Context) bool {
	if p.manager == nil {
		return false
	}
	s, _ := p.manager.state(ctx) // it knows this without the runtime
	return s.exists
}

// Log returns the last lines of the program's log, or none if it has no log that can be read.
func (p *Program) Log(ctx context.Context, lines int) []string {
	if p.manager == nil {
		return nil
	}
	return p.manager.log(ctx, lines)
}
