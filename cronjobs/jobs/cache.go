package jobs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/hidden"
	"github.com/etcdha/etcdha/storage"
)

// cache has the contents of a store. Unchanged backups are not read again, so that a refresh needs little more than
// one listing.
type cache struct {
	token chan struct{} // held by the current refresh; a channel, so that a context can end the wait

	mu    sync.Mutex
	store status.Store      // without its backups
	known map[string]*known // by lineage and id; the map and its values are replaced, never changed

	hidden hidden.View
	search atomic.Pointer[search] // nil: none yet, or the store has no versions

	log        atomic.Pointer[knownLog] // nil: not read yet, or the store gets no changes
	logChanged atomic.Bool
	logFailed  atomic.Pointer[time.Time] // when a job last found the log damaged; nil: never
}

// known is a cached backup.
type known struct {
	id, lineage   string
	status.Backup        // its ID is empty if the backup could never be read
	member        string // id of its member, in hex
	cluster       string // etcd's id of its cluster, in hex
	history       snapshot.Period
	asConfigured  bool
	manifest      *snapshot.Backup // kept only if changes are captured

	records int    // number of its records when it was read
	newest  string // name of the last record
	err     error  // why it could not be read completely
}

// changed reports whether a backup has to be read. Objects are never overwritten, so only new records change a backup.
// A backup that could not be read is read again each time.
func (k *known) changed(l snapshot.Listing) bool {
	return k == nil || k.err != nil || k.records != l.Records || k.newest != l.Newest
}

func (k *known) key() string { return k.lineage + "/" + k.id }

func newCache(name string) *cache {
	v := &cache{token: make(chan struct{}, 1), store: status.Store{Name: name}}
	v.token <- struct{}{}
	return v
}

// backups refreshes the cache of a store, and returns its contents. After an error, these are the earlier ones. The backups
// are sorted by their start.
func (w *Worker) backups(ctx context.Context, s *shelf) (status.Store, []*known, error) {
	err := w.refresh(ctx, s)
	seen, backups := s.cache.last()
	seen.Tampering = w.tampering(s)
	if err != nil {
		seen.Err, seen.Hint = err.Error(), fail.Hint(err)
	}
	return seen, backups, err
}

func (v *cache) last() (status.Store, []*known) {
	v.mu.Lock()
	defer v.mu.Unlock()
	all := slices.SortedFunc(maps.Values(v.known), func(a, b *known) int {
		return cmp.Or(a.Started.Compare(b.Started), strings.Compare(a.key(), b.key()))
	})
	return v.store, slices.DeleteFunc(all, func(k *known) bool { return k.ID == "" })
}

// refresh reads the changes of a store, and waits no longer than ctx. A refresh that hangs, as on a mount, keeps the
// token, so that there is at most one.
func (w *Worker) refresh(ctx context.Context, s *shelf) error {
	select {
	case <-ctx.Done():
		return silent(ctx)
	case <-s.cache.token:
	}
	_, err := within(ctx, w.Log, 0, func() (struct{}, error) {
		defer func() { s.cache.token <- struct{}{} }()
		return struct{}{}, w.read(ctx, s)
	})
	return err
}

// read reads what has changed. It returns an error if no backup can be read, or if ctx ends before all are read. In the
// second case it keeps what it has read, so that the next refresh gets further.
func (w *Worker) read(ctx context.Context, s *shelf) error {
	c, err := w.vault(ctx, s)
	if err != nil {
		return err
	}
	listed, err := w.listWithHidden(ctx, c)
	if err != nil {
		return err
	}
	v := s.cache
	found := make([]*known, len(listed))
	var group errgroup.Group
	group.SetLimit(smallReads)
	for i, l := range listed {
		before := v.known[l.Lineage+"/"+l.ID]
		found[i] = before
		if before.changed(l) {
			group.Go(func() error {
				k, err := small(ctx, w, func() *known { return w.know(ctx, c, l, before) })
				if err == nil && (k.err == nil || ctx.Err() == nil) {
					found[i] = k
				}
				return ctx.Err()
			})
		}
	}
	err = group.Wait()
	seen := status.Store{Name: s.config.Name, URL: c.Store.String(), Read: w.Now()}
	if e, ok := c.plain.(storage.Expirer); ok {
		seen.Expires = e.Expires()
	}
	return v.keep(found, err, seen)
}

// keep stores what was found. If interrupted is not nil, the refresh was interrupted, and found is incomplete.
func (v *cache) keep(found []*known, interrupted error, s status.Store) error {
	all := make(map[string]*known, len(found))
	var failed []error
	for _, k := range found {
		if k == nil { // not read yet
			continue
		}
		all[k.key()] = k
		if k.err != nil {
			failed = append(failed, k.err)
		}
	}
	if interrupted == nil && len(failed) > 0 && len(failed) == len(found) && errors.Is(failed[0], storage.ErrUnavailable) {
		return failed[0]
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.known = all
	if interrupted == nil {
		v.store = s
		v.store.Unread = len(failed)
	}
	return interrupted
}

// know reads a backup and its reports. What cannot be read keeps the values of before.
func (w *Worker) know(ctx context.Context, c *vault, l snapshot.Listing, before *known) (k *known) {
	if before == nil {
		before = &known{}
	}
	k = &known{id: l.ID, lineage: l.Lineage, records: l.Records, newest: l.Newest,
		Backup: before.Backup, member: before.member, cluster: before.cluster, history: before.history, asConfigured: before.asConfigured, manifest: before.manifest}
	defer fail.Recover(w.Log, &k.err)
	b, err := c.Read(ctx, l)
	if err != nil {
		k.err = err
		return k
	}
	k.member, k.cluster, k.history, k.asConfigured = b.Member.ID, b.Cluster.ID, b.Period(), w.asConfigured(l, b)
	if len(w.cluster.Capture) > 0 {
		k.manifest = b
	}
	var members []string
	for _, m := range b.Members {
		members = append(members, m.Name)
	}
	k.Backup = status.Backup{
		Suspicious: suspicious(b), Members: append(members, b.Member.Name),
		ID: b.ID, Lineage: b.Cluster.Lineage, Emergency: b.Kind == snapshot.KindEmergency,
		Started: b.Started, Finished: b.Finished, Revision: b.Revision,
		DBSize: b.DB.Size, StoredSize: b.Stored.Size, Member: b.Member.Name,
		Rung: status.Listed, Held: b.Held(), Encrypted: b.Encryption != nil,
		Verified: before.Verified, Rehearsed: before.Rehearsed, Rehearsal: before.Rehearsal, RehearsalTime: before.RehearsalTime,
	}
	if before.ID != "" {
		k.Rung = before.Rung
	}
	k.err = k.prove(ctx, c, b)
	return k
}

// suspicious returns why a backup is not trusted, or "".
func suspicious(b *snapshot.Backup) string {
	if b.Trusted() {
		return ""
	}
	return b.Suspicious
}

// prove reads from the reports how well a backup is proven. After an error, nothing is changed.
func (k *known) prove(ctx context.Context, c *vault, b *snapshot.Backup) error {
	verified, err := c.LatestReport(ctx, b, snapshot.ReportVerification)
	rehearsed, rehearsedErr := c.LatestReport(ctx, b, snapshot.ReportRehearsal)
	if err := errors.Join(err, rehearsedErr); err != nil {
		return err
	}
	k.Rung, k.Verified, k.Rehearsed, k.Rehearsal, k.RehearsalTime = status.Listed, time.Time{}, time.Time{}, nil, time.Time{}
	if verified != nil && verified.Sound() {
		k.Rung = status.Sampled
		if verified.Reached(snapshot.RungStructure) {
			k.Rung, k.Verified = status.Verified, verified.Time
		}
	}
	if rehearsed != nil {
		k.Rehearsal, k.RehearsalTime = stages(rehearsed.Checks), rehearsed.Time
	}
	if rehearsed != nil && rehearsed.Sound() {
		k.Rung, k.Rehearsed = status.Rehearsed, rehearsed.Time
		if rehearsed.Time.After(k.Verified) { // a rehearsal verifies the backup first
			k.Verified = rehearsed.Time
		}
	}
	if damaged(verified, rehearsed) || damaged(rehearsed, verified) {
		k.Rung = status.Failed
	}
	return nil
}

// damaged reports whether a report found damage, and the other report has not disproved that since. A report that covers
// only the stored bytes cannot disprove it. Names of reports are in the order of time.
func damaged(r, other *snapshot.Report) bool {
	if r == nil || r.Sound() {
		return false
	}
	deep := other != nil && (other.Kind == snapshot.ReportRehearsal || other.Reached(snapshot.RungStructure))
	return !deep || !other.Sound() || other.Name < r.Name
}

func stages(checks snapshot.Checks) []status.Stage {
	var out []status.Stage
	for _, c := range checks {
		out = append(out, status.Stage{Name: c.Name, Verdict: string(c.Verdict), Detail: c.Detail, Seconds: c.Seconds})
	}
	return out
}
