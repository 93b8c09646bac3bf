// Package jobs implements [cronjobs.Worker] with the packages snapshot, restore, membership and
// storage: it does the jobs of the daemon.
//
// A [Worker] closes its connections to members after each use. It keeps only the one to the member on this
// host, which it asks every few seconds, and that of each capture. A [Registry] keeps its connections, since it reads a lock every second.
//
// A failure of one store does not affect the others. A store that hangs delays a job by no more than the time
// that the store may take. An interrupted job leaves no incomplete backup in a list, and the next run continues
// where it stopped.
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
	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore/recovery/observe"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// Options are common to all workers of a daemon.
type Options struct {
	Instance      string    // name of the daemon, shown to operators who find the membership locked
	Config        string    // the file of the configuration, which backups keep; "" for none
	SpoolDir      string    // default: the temporary directory
	Stores        *Stores   // shared with the other workers; nil: not shared
	MemberCommand []string  // runs a member of a rehearsal; flags are appended
	GuardCommand  []string  // calls [snapshot.GuardConnection]; without it, db files are not copied from this host
	Version       string    // of etcdha, for records and reports
	Random        io.Reader // for ids; has to allow concurrent reads
	AcceptForeign string    // a snapshot of another tool that passes even if it is suspicious
	SaveMembers   bool      // keep the members in the state directory, for later processes
	// Now has to be monotonic, as time.Now is.
	Now func() time.Time
	Log *slog.Logger

	// Finder finds the members of the cluster if its endpoints do not answer. If it is nil, the worker makes its own.
	Finder *endpoints.Finder

	// OnEncryption gets the check [snapshot.RungEncryption] of each rehearsal, in place of the log. It may be nil.
	OnEncryption func(snapshot.Check)
}

// Worker does the jobs of one cluster. It is a [cronjobs.Worker].
type Worker struct {
	Options
	cluster config.Cluster
	etcd    etcdclient.Config
	finder  *endpoints.Finder
	// id is etcd's id of the cluster, as its endpoints or its backups say; 0: not known yet.
	id atomic.Uint64
	// observed is the last observation of the members, or nil.
	observed atomic.Pointer[membership.Observation]

	seal       seal.Options
	signKey    ed25519.PrivateKey
	verifyKeys []ed25519.PublicKey
	identities *seal.Identities
	keys       status.Keys

	restore atomic.Pointer[knownRestore] // nil: no good answer yet

	watching sync.Mutex
	watch    *observe.Watch // nil unless this host sees no quorum

	shelves []*shelf
	local   *local // nil if there is no member on this host
	host    *snapshot.Host
}

var (
	_ cronjobs.Worker   = (*Worker)(nil)
	_ cronjobs.Survivor = (*Worker)(nil)
	_ cronjobs.Capturer = (*Worker)(nil)
)

// New reads the keys of a cluster, and makes no connection. Invalid keys are a [fail.ErrUsage]. Files that
// cannot be read in time are another error.
func New(c config.Cluster, o Options) (*Worker, error) {
	if o.Stores == nil {
		o.Stores = NewStores()
	}
	o.Stores.log.Store(o.Log)
	diskspace.AddDataDir(c.DataDir)
	o.Log = o.Log.With("cluster", c.Name)
	w := &Worker{Options: o, cluster: c, etcd: connection(c), host: newHost(c, o.GuardCommand)}
	w.finder = cmp.Or(o.Finder, endpoints.NewFinder(&w.cluster, o.Log))
	if _, err := reading(w, "keys", func() (struct{}, error) { return struct{}{}, w.readKeys(c.Encryption) }); err != nil {
		return nil, fmt.Errorf("cluster %s: %w", c.Name, err)
	}
	w.Stores.use(w.usedStores(), 1)
	for _, s := range c.Stores {
		cache := newCache(s.Name)
		cache.hidden.Now, cache.hidden.Log = o.Now, o.Log
		perMinute := 0 // listing a directory is free
		if isBucket(s) {
			perMinute = c.Budget.List
		}
		cache.listings = newListings(perMinute, o.Now)
		w.shelves = append(w.shelves, &shelf{config: s, cache: cache})
	}
	if c.Local != "" {
		w.local = newLocal(w.etcd, c.Local, o.Now)
	}
	return w, nil
}

// CheckFiles returns an error if the certificates for connections to members cannot be used.
func (w *Worker) CheckFiles() error {
	ctx, cancel := context.WithTimeout(context.Background(), keysWait) // the files may be on a mount that hangs
	defer cancel()
	_, err := within(ctx, w.Log, 0, func() (struct{}, error) { return struct{}{}, w.etcd.Check() })
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		err = fail.WithHint(fmt.Errorf("read certificates: timed out after %s", keysWait), hangHint)
	}
	return fmt.Errorf("cluster %s: %w", w.cluster.Name, err)
}

// Close closes the connection to the member on this host, and releases the stores. It is called once.
func (w *Worker) Close() {
	w.Stores.use(w.usedStores(), -1)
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

// function does a job, and returns a line for people about what was done.
type function func(*Worker, context.Context, cronjobs.Run) (string, error)

var functions = make(map[jobname.Name]function)

// does adds the function of a job. Each is added beside its definition.
func does(name jobname.Name, do function) struct{} {
	functions[name] = do
	return struct{}{}
}

// Do implements [cronjobs.Worker].
func (w *Worker) Do(ctx context.Context, run cronjobs.Run) (string, error) {
	do, ok := functions[run.Job]
	if !ok {
		return "", fail.Usagef("unknown job %q", run.Job)
	}
	if run.MayAct == nil { // there is no other instance
		run.MayAct = func() error { return nil }
	}
	summary, err := within(ctx, w.Log, Tidying, func() (string, error) { return do(w, ctx, run) })
	if err == nil && (run.Job == jobname.Snapshot || changesOlderBackups(run.Job)) {
		w.renewBundles(ctx)
	}
	if errors.Is(err, storage.ErrUnavailable) {
		err = inStore(err)
	}
	return summary, err
}

// changesOlderBackups reports whether a job removes older backups, or adds reports to them.
func changesOlderBackups(job jobname.Name) bool {
	return job == jobname.VerifySample || job == jobname.Verify || job == jobname.Prune
}

// future reports whether a time comes from a clock that was wrong.
func (w *Worker) future(t time.Time) bool { return duration.IsFuture(t, w.Now()) }
