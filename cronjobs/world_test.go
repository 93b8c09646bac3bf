package cronjobs

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// world has everything outside of the daemons: the effects of jobs, the stores, and the active instance.
// It runs in a synctest bubble, in which a day takes milliseconds.
type world struct {
	t *testing.T

	mu         sync.Mutex
	acts       []*act
	kept       []keptRecord
	newest     map[string]*status.Record // by cluster and job
	unrecorded map[string]*status.Record // the newest backup of a cluster that has no record yet
	events     []notify.Event
	ran        []status.Record
	looks      map[string][]time.Time // by cluster
	asked      map[jobname.Name]int
	open       map[string]int // workers by cluster
	opened     []string
	ballots    map[string]*ballot
	candidates map[string]Candidate // by cluster, of the newest elector

	// What happens; nil is nothing.
	do      func(ctx context.Context, cluster string, r Run) (string, error)
	last    func(cluster string) error
	add     func(r status.Record) (kept bool, err error)
	opens   func(c config.Cluster) error
	elects  func(cluster string, e Elector) Elector
	member  func() (*LocalMember, error)
	quorum  func() bool // as it is observed; nil: there is one
	lost    *status.Lost
	sees    func(*status.Observation) // completes an observation; mu is held
	capture func(ctx context.Context, instance string, r CaptureRun) error
	save    func(ctx context.Context) (string, error)

	emergencies []status.Backup
	lastUpload  time.Duration // how long the capture of [world.startCapturing] takes to stop

	stores []status.Store   // as they are seen; nil: not at all
	log    *strings.Builder // for instances that are created from now on; nil: their logs are dropped
}

// act is one call of Do.
type act struct {
	cluster, instance string
	run               Run
	from, to          time.Time
	err               error
}

type keptRecord struct {
	status.Record
	at time.Time
}

// tell runs a story that begins at a time.
func tell(t *testing.T, begin string, story func(w *world)) {
	t.Helper()
	start, err := time.Parse(time.RFC3339, begin)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(start))
		story(&world{
			t:          t,
			newest:     make(map[string]*status.Record),
			looks:      make(map[string][]time.Time),
			unrecorded: make(map[string]*status.Record),
			asked:      make(map[jobname.Name]int),
			open:       make(map[string]int),
			ballots:    make(map[string]*ballot),
			candidates: make(map[string]Candidate),
		})
	})
}

// node is a daemon in the world.
type node struct {
	*Daemon
	w    *world
	name string

	mu    sync.Mutex
	file  config.File
	err   error
	ahead time.Duration // its clock
	fails error         // error of all its runs; nil: w.do decides
	dead  chan struct{} // closed when it was killed
	end   context.CancelFunc
	ended chan struct{}
}

// node makes an instance with a configuration, which does not run yet.
func (w *world) node(name string, clusters ...config.Cluster) *node {
	n := &node{w: w, name: name, dead: make(chan struct{}), ended: make(chan struct{}),
		file: config.File{Path: "etcdha.yaml", Concurrency: 4, Clusters: clusters}}
	d, err := New(Options{Instance: name, Version: "v1", Load: n.load, Open: n.open, Elect: n.elect, Grace: DefaultGrace,
		Now: n.now, Log: w.logger(), Ran: n.ran, Tell: n.tell})
	if err != nil {
		w.t.Fatal(err)
	}
	n.Daemon = d
	return n
}

func (w *world) logger() *slog.Logger {
	if w.log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(w.log, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}}))
}

// start makes an instance that runs.
func (w *world) start(name string, clusters ...config.Cluster) *node {
	n := w.node(name, clusters...)
	n.run()
	return n
}

func (n *node) run() {
	ctx, end := context.WithCancel(context.Background())
	n.end = end
	go func() {
		defer close(n.ended)
		if err := n.Run(ctx); err != nil {
			n.w.t.Errorf("Run: %v", err)
		}
	}()
}

// stop ends an instance in an orderly way.
func (n *node) stop() {
	n.end()
	<-n.ended
}

// kill stops an instance without a grace period. From then on it changes nothing in the world.
func (n *node) kill() {
	n.o.Grace = 0
	close(n.dead)
	n.stop()
}

// now is the clock of the instance.
func (n *node) now() time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Now().Add(n.ahead).Round(0)
}

func (n *node) setClock(ahead time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ahead = ahead
}

func (n *node) killed() bool {
	select {
	case <-n.dead:
		return true
	default:
		return false
	}
}

// configure changes the file, and reloads it.
func (n *node) configure(change func(f *config.File)) error {
	n.mu.Lock()
	n.file.Clusters = slices.Clone(n.file.Clusters)
	change(&n.file)
	n.mu.Unlock()
	return n.Reload()
}

func (n *node) load() (*config.File, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.err != nil {
		return nil, n.err
	}
	f := n.file
	return &f, nil
}

func (n *node) open(_ *config.File, c config.Cluster) (Worker, error) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	if n.w.opens != nil {
		if err := n.w.opens(c); err != nil {
			return nil, err
		}
	}
	n.w.opened = append(n.w.opened, c.Name)
	n.w.open[c.Name]++
	return &worker{node: n, cluster: c.Name}, nil
}

// workers returns the number of open workers of a cluster.
func (w *world) workers(cluster string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.open[cluster]
}

func (n *node) ran(r status.Record) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	n.w.ran = append(n.w.ran, r)
}

func (n *node) tell(e notify.Event) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	if !n.killed() {
		n.w.events = append(n.w.events, e)
	}
}

func (n *node) elect(c config.Cluster, of Candidate) Elector {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	n.w.candidates[c.Name] = of
	var e Elector = alwaysActive{n.name}
	if b := n.w.ballots[c.Name]; b != nil {
		e = &voter{ballot: b, node: n, taken: of.Taken}
	}
	if n.w.elects != nil {
		e = n.w.elects(c.Name, e)
	}
	return e
}

// of returns the status of a cluster.
func (n *node) of(cluster string) status.Cluster {
	for _, c := range n.Fleet().Clusters {
		if c.Name == cluster {
			return c
		}
	}
	n.w.t.Fatalf("no cluster %s", cluster)
	return status.Cluster{}
}

// change changes what happens.
func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// named makes a cluster of jobs.
func named(name string, jobs ...config.Job) config.Cluster {
	return config.Cluster{Name: name, Endpoints: []string{"https://" + name + ":2379"}, Jobs: jobs}
}

// stored gives a cluster stores of those names.
func stored(c config.Cluster, names ...string) config.Cluster {
	for _, name := range names {
		c.Stores = append(c.Stores, config.Store{Name: name, URL: name})
	}
	return c
}

// job returns a job without jitter and with a deadline of an hour.
func (w *world) job(name jobname.Name, spec string) config.Job {
	return zoned(w.t, name, spec, time.UTC)
}

func zoned(t *testing.T, name jobname.Name, spec string, zone *time.Location) config.Job {
	t.Helper()
	s, err := schedule.Parse(spec, zone)
	if err != nil {
		t.Fatal(err)
	}
	return config.Job{Name: name, Spec: spec, Schedule: s, Deadline: time.Hour}
}

// until waits for a time of the day of now, or of the next day.
func (w *world) until(clock string) {
	w.t.Helper()
	at, err := time.Parse(time.TimeOnly, clock)
	if err != nil {
		w.t.Fatal(err)
	}
	now := time.Now().UTC()
	next := time.Date(now.Year(), now.Month(), now.Day(), at.Hour(), at.Minute(), at.Second(), 0, time.UTC)
	if !next.After(now) {
		next = next.AddDate(0, 0, 1)
	}
	time.Sleep(next.Sub(now))
	synctest.Wait()
}

// takes makes each run last for some time.
func takes(d time.Duration) func(context.Context, string, Run) (string, error) {
	return func(ctx context.Context, _ string, _ Run) (string, error) {
		select {
		case <-time.After(d):
			return "done", nil
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
}
