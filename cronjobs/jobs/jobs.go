// Package jobs implements [cronjobs.Worker] with the packages snapshot, restore, membership and
// storage: it does the jobs of the daemon.
//
// A [Worker] closes its connections to members after each use. The exceptions are the connections of captures, and the
// connection to the local member, which is polled every few seconds. A [Registry] keeps its connections open, because it reads
// a lock every second.
//
// A failure of one store does not affect the others. A hung store delays a job by no more than that store's time limit.
// An interrupted job never leaves an incomplete backup in a listing, and the next run resumes the work.
package jobs

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/endpoints"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore/recovery/observe"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// Options are common to all workers of a daemon.
type Options struct {
	Instance      string   // name of the daemon, shown to operators who find the membership locked
	Config        string   // path of the configuration file to include in backups; may be empty
	SpoolDir      string   // default: the temporary directory
	Stores        *Stores  // shared between workers; if nil, the worker creates its own
	MemberCommand []string // command that starts an etcd member for a rehearsal; flags are appended

	// GuardCommand is a command that calls [snapshot.GuardConnection]. If it is empty, db files are not copied from this host.
	GuardCommand []string

	Version       string    // etcdha's version, for records and reports
	Random        io.Reader // source of random ids; must allow concurrent reads
	AcceptForeign string    // name of another tool's snapshot to accept even if it is suspicious
	SaveMembers   bool      // whether to save the member list in the state directory, for later processes

	// Now returns the current time. It must be monotonic, like time.Now.
	Now func() time.Time

	Log *slog.Logger

	// Finder finds the members of the cluster if its endpoints do not answer. If it is nil, the worker makes its own.
	Finder *endpoints.Finder

	// OnEncryption receives the result of the [snapshot.RungEncryption] check of each rehearsal. If it is nil, missing
	// keys are logged instead.
	OnEncryption func(snapshot.Check)

	// RequiresKeys makes the jobs snapshot and rehearse fail if the backup's host files cannot decrypt its Kubernetes objects.
	// A single run has no other way to alert, whereas a daemon alerts on the rehearsal's report.
	RequiresKeys bool
}

// Worker does the jobs of one cluster. It implements [cronjobs.Worker].
type Worker struct {
	Options
	cluster config.Cluster
	etcd    etcdclient.Config
	finder  *endpoints.Finder

	// id is etcd's cluster id, learned from the endpoints or from the backups. It is 0 until known.
	id atomic.Uint64

	// observed is the last observation of the members, or nil.
	observed atomic.Pointer[membership.Observation]

	seal       seal.Options
	signKey    ed25519.PrivateKey
	verifyKeys []ed25519.PublicKey
	identities *seal.Identities
	keys       status.Keys

	restore atomic.Pointer[cachedRestore] // nil until a restore has been planned successfully

	watchMu sync.Mutex
	watch   *observe.Watch // set only while this host sees no quorum

	configured []*configuredStore
	local      *localMember // nil if there is no member on this host
	host       *snapshot.Host
}

var (
	_ cronjobs.Worker   = (*Worker)(nil)
	_ cronjobs.Survivor = (*Worker)(nil)
	_ cronjobs.Capturer = (*Worker)(nil)
)

// New returns a worker for a cluster. It reads the cluster's keys, but makes no connection. Invalid keys cause a
// [fail.ErrUsage]; a timeout while reading the key files does not.
func New(c config.Cluster, o Options) (*Worker, error) {
	if o.Stores == nil {
		o.Stores = NewStores()
	}
	o.Stores.log.Store(o.Log)
	diskspace.AddDataDir(c.DataDir)

	o.Log = o.Log.With("cluster", c.Name)
	w := &Worker{Options: o, cluster: c, etcd: connection(c), host: newHost(c, o.GuardCommand)}
	w.finder = cmp.Or(o.Finder, endpoints.NewFinder(&w.cluster, o.Log))
	if _, err := readFiles(w, "keys", func() (struct{}, error) { return struct{}{}, w.readKeys(c.Encryption) }); err != nil {
		return nil, fmt.Errorf("cluster %s: %w", c.Name, err)
	}

	w.Stores.addUsers(w.usedStores(), 1)
	for _, s := range c.Stores {
		cache := newCache(s.Name)
		cache.hidden.Now = o.Now
		cache.hidden.Log = o.Log

		perMinute := 0 // listing a directory is free
		if isBucket(s) {
			perMinute = c.Budget.List
		}
		cache.listings = newListings(perMinute, o.Now)
		w.configured = append(w.configured, &configuredStore{config: s, cache: cache})
	}

	if c.Local != "" {
		w.local = newLocalMember(w.etcd, c.Local, o.Now)
	}
	return w, nil
}

// CheckFiles returns an error if the certificates for connections to members cannot be used.
func (w *Worker) CheckFiles() error {
	ctx, cancel := context.WithTimeout(context.Background(), keysWait) // the files may be on a mount that hangs
	defer cancel()

	_, err := callOrAbandon(ctx, w.Log, 0, func() (struct{}, error) { return struct{}{}, w.etcd.Check() })
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		err = fail.WithHint(fmt.Errorf("read certificates: timed out after %s", keysWait), hangHint)
	}
	return fmt.Errorf("cluster %s: %w", w.cluster.Name, err)
}

// Close closes the connection to the member on this host, and releases the stores. It must be called only once.
func (w *Worker) Close() {
	w.Stores.addUsers(w.usedStores(), -1)
	if w.local != nil {
		w.local.close()
	}
}

// Timeouts of requests to members, the same as on the command line.
const (
	dialTimeout      = 2 * time.Second
	commandTimeout   = 5 * time.Second
	keepAliveTime    = 2 * time.Second
	keepAliveTimeout = 6 * time.Second
)

func connection(c config.Cluster) etcdclient.Config {
	return etcdclient.Config{
		Endpoints: c.Endpoints, CACert: c.CACert, Cert: c.Cert, Key: c.Key,
		InsecureTransport: c.InsecureTransport, InsecureSkipVerify: c.InsecureSkipVerify,
		User: c.User, Password: c.Password.Reveal(),
		DialTimeout: dialTimeout, CommandTimeout: commandTimeout,
		KeepAliveTime: keepAliveTime, KeepAliveTimeout: keepAliveTimeout,
	}
}

// jobFunc runs a job and returns a one-line, human-readable summary.
type jobFunc func(*Worker, context.Context, cronjobs.Run) (string, error)

var jobFuncs = make(map[jobname.Name]jobFunc)

// register sets the function that runs the named job. Each function is registered next to its definition.
func register(name jobname.Name, do jobFunc) struct{} {
	jobFuncs[name] = do
	return struct{}{}
}

// Do implements [cronjobs.Worker].
func (w *Worker) Do(ctx context.Context, run cronjobs.Run) (string, error) {
	do, ok := jobFuncs[run.Job]
	if !ok {
		return "", fail.Usagef("unknown job %q", run.Job)
	}
	if run.MayAct == nil { // there is no other instance
		run.MayAct = func() error { return nil }
	}

	summary, err := callOrAbandon(ctx, w.Log, Tidying, func() (string, error) { return do(w, ctx, run) })
	if err == nil && (run.Job == jobname.Snapshot || changesOlderBackups(run.Job)) {
		w.renewBundles(ctx)
	}

	if errors.Is(err, storage.ErrUnavailable) {
		err = asStoreError(err)
	}
	if _, isLocked := errors.AsType[*membership.LockedError](err); isLocked {
		err = fail.As(cronjobs.ErrBusy, err)
	}
	return summary, err
}

// changesOlderBackups reports whether a job removes older backups, or adds reports to them.
func changesOlderBackups(job jobname.Name) bool {
	return job == jobname.VerifySample || job == jobname.Verify || job == jobname.Prune
}

// isFuture reports whether t is so far in the future that it must come from a wrong clock.
func (w *Worker) isFuture(t time.Time) bool { return duration.IsFuture(t, w.Now()) }
