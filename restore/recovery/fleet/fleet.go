// Package fleet implements [recovery.Executor] over ssh. It locks each host before observing it, and discovers further
// hosts from the reports.
package fleet

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/restore/recovery"
)

// A Fleet holds the connections to the hosts of one recovery. Close it after use.
type Fleet struct {
	recovery.Options
	*remote.Session

	// Settings and Credentials are passed to commands on the hosts. Store settings and credentials go only to commands
	// that need the stores.
	Settings    remote.Settings
	Credentials remote.Environment

	// User and Password are the etcd login from the command line. They override the login in Settings on every host.
	User, Password string

	// Resolve, if not nil, adds the credentials from the user's files to a request, and reports whether it found any.
	// It is used for hosts that cannot otherwise read the stores. It is called for each request, because credentials
	// can expire.
	Resolve func(*remote.Request) bool

	// Configured describes the cluster that the configuration file is meant for. It is set only if Settings comes from a
	// file that the user did not name explicitly. In that case, Settings is sent only to the hosts of that cluster.
	Configured *recovery.Configured

	// ReadHere, if not nil, returns the newest backup that the local host can read, or nil. It is called at most once.
	ReadHere func(context.Context) *recovery.Backup

	// File is the snapshot file that the user has named, or nil.
	File *File

	// Thorough makes the Fleet fetch and verify the backup even if the recovery does not need the backup's content.
	Thorough bool

	// SpoolDir holds temporary files on hosts whose temporary directory is too small. If it is "", etcd's disk is used.
	SpoolDir string

	Log *slog.Logger

	// HasSSHD, if not nil, reports whether sshd answers at a destination. It is called after a failed login.
	HasSSHD func(context.Context, remote.Destination) bool

	// Progress receives messages about what a host is doing. It is called concurrently.
	Progress func(host, line string)

	hosts       []*hostConn
	unreachable []*recovery.Unreachable
	backup      *recovery.Backup // the chosen backup; nil until its content has been read
	damaged     []recovery.Copy
	salvage     *recovery.Salvage
	witnesses   *recovery.Witnesses

	// installation holds the daemon settings that are stored in the newest backup. During a rollback, new backups use these
	// settings instead of the settings in the older backup that is restored.
	installation *recovery.Installation
}

// A hostConn is the connection to a host that the recovery has locked.
type hostConn struct {
	*remote.Machine
	report recovery.Host // the latest report
	move   provision.Move

	isConfigured  bool // the host belongs to the cluster of Fleet.Configured
	mayBeRetired  bool // the host gets no secrets until [Fleet.confirmMembers] clears this flag
	isSearched    bool // [Fleet.searchRetired] has searched the host for backups
	hasReadStores bool
	isResolved    bool   // requests to the host need credentials from Fleet.Resolve
	cacheDir      string // caches the verified backup, so that a restore need not fetch it again
	hasFile       bool
	after         recovery.Kind // the step that has succeeded since the last report
}

// Observe implements [recovery.Executor]. Only the first call reads the backup stores. Any backup that appears later would
// have been taken from the recovered cluster itself.
func (f *Fleet) Observe(ctx context.Context) (*recovery.View, error) {
	for isFresh := false; ; {
		if len(f.hosts) == 0 {
			return nil, fmt.Errorf("no host answers: %s: %w", f.unreachable[0].Label(), f.unreachable[0].Err)
		}

		var err error
		switch v := f.view(); {
		case len(v.Undiscovered()) > 0:
			isFresh = false
			err = f.discover(ctx, v)
		case f.admit(ctx, v) || !isFresh:
			isFresh = true
			err = f.refresh(ctx, v.Query())
		case slices.ContainsFunc(f.hosts, func(c *hostConn) bool { return !maps.Equal(c.move.Moves, v.Moves) }):
			f.prepareMoves(ctx, v.Moves)
		case f.needsContent(v):
			err = f.inspect(ctx, v)
		case f.StoresAreImplied && v.CheckStore() != nil:
			f.dropStores(v.CheckStore())
		case slices.ContainsFunc(f.hosts, (*hostConn).isUnsearched):
			f.searchRetired(ctx)
		case f.witnesses == nil && v.NeedsWitnesses():
			f.askWitnesses(ctx, v)
			isFresh = false
		case v.SalvageDue() != nil:
			f.salvage = v.SalvageDue()
			f.salvage.Err = f.runSalvage(ctx, f.salvage)
		default:
			return v, nil
		}
		if err := cmp.Or(context.Cause(ctx), err); err != nil {
			return nil, err
		}
	}
}

func (f *Fleet) needsContent(v *recovery.View) bool {
	isUnread := f.backup == nil && f.File == nil && v.Backup != nil
	if !isUnread || !v.Backup.Opens {
		return false
	}
	return f.Thorough || v.NeedsContent()
}

// view combines the latest reports of all hosts into a [recovery.View] of the whole cluster.
func (f *Fleet) view() *recovery.View {
	v := &recovery.View{Unreachable: f.unreachable, Salvage: f.salvage, Witnesses: f.witnesses, Options: f.Options}
	for _, c := range f.hosts {
		v.Hosts = append(v.Hosts, new(c.report))
		if b := c.report.Backup; b != nil && (v.Backup == nil || b.IsNewer(v.Backup)) {
			v.Backup = b
		}
	}

	if f.backup != nil && v.Backup != nil && v.Backup.IsNewer(f.backup) { // a newly discovered host has a newer backup
		f.backup = nil
	}
	slices.SortStableFunc(v.Hosts, func(a, b *recovery.Host) int { return cmp.Compare(a.Name, b.Name) })

	v.Backup = cmp.Or(f.backup, v.Backup)

	// A rollback restores an older backup, whose settings may name outdated keys. Substitute the newest backup's settings,
	// so that new backups still use the current keys.
	if f.Rollback != nil && v.Backup != nil {
		v.Backup = new(*v.Backup)
		v.Backup.Installation = f.installation
	}

	v.Resolve()
	return v
}

// refresh fetches new reports from all hosts concurrently. A host whose connection is lost becomes unreachable.
func (f *Fleet) refresh(ctx context.Context, q recovery.Query) error {
	all := f.hosts
	f.hosts = nil

	var failed error
	for i, err := range parallel(all, func(c *hostConn) error { return f.fetchReport(ctx, c, q) }) {
		h := &all[i].report
		if errors.Is(err, remote.ErrDisconnected) {
			addresses := slices.Concat(h.Aliases, etcdclient.Hosts(h.Etcd.PeerURLs...))
			f.unreachable = append(f.unreachable, &recovery.Unreachable{Addresses: addresses, Named: true, Err: err})
			continue
		}

		f.hosts = append(f.hosts, all[i])
		if err != nil {
			failed = fmt.Errorf("observe %s: %w", h.Name, err)
		}
	}
	return failed
}

// reportLimit is the timeout for a host's report. It allows for checking a db of 8 GiB, and for pulling images.
const reportLimit = 10 * time.Minute

// fetchReport asks a host to describe its state, and stores the answer in c.report. The host also inspects the backup
// stores, but only once: for the first report after it has been allowed to receive the stores' settings.
func (f *Fleet) fetchReport(ctx context.Context, c *hostConn, q recovery.Query) error {
	old := c.report
	q.After = c.after
	c.after = ""
	q.Data = old.Etcd.Data
	q.Damaged = f.damaged
	q.StoresAreImplied = f.StoresAreImplied
	if f.Rollback != nil {
		q.At = f.Rollback.At
	}
	query, err := json.Marshal(q)
	if err != nil {
		return err
	}

	r := f.withLogin(etcdha(reportLimit, "recover", "look", "--query="+string(query)), c)
	h := recovery.Host{Destination: old.Destination, Aliases: old.Aliases, Named: old.Named, Unprepared: old.Unprepared}
	h.Unmovable = old.Unmovable
	h.StrandedBackup = old.StrandedBackup
	switch {
	case c.hasReadStores:
		h.Backup = old.Backup
		h.BackupErr = old.BackupErr
		h.BackupHint = old.BackupHint
		h.BackupCommands = old.BackupCommands
		h.IsNameShared = old.IsNameShared
	case f.mayGetStores(c):
		r = f.withStores(r, c, f.allStores()...)
	case c.mayBeRetired:
		h.BackupErr = "a host that has left the cluster does not read the stores, unless --hosts names it"
	default:
		h.BackupErr = f.Configured.Withheld()
	}

	if err := c.decode(ctx, r, &h); err != nil {
		return err
	}

	// If the host could not read a store, try once more with the user's credentials.
	mayLackCredentials := !c.isResolved && (h.Backup == nil || len(h.Backup.Failed) > 0)
	if mayLackCredentials && f.Resolve != nil && f.Resolve(&r) {
		c.isResolved = true
		return f.fetchReport(ctx, c, q)
	}

	if f.File != nil {
		h.Backup = f.File.Backup
	}
	c.report = h
	c.hasReadStores = c.hasReadStores || f.mayGetStores(c)
	return nil
}

func etcdha(limit time.Duration, args ...string) remote.Request {
	return remote.Request{Commands: []remote.Command{{Args: append([]string{"etcdha"}, args...)}}, Limit: limit}
}

// decode runs a request, and decodes its JSON output into result.
func (c *hostConn) decode(ctx context.Context, r remote.Request, result any) error {
	printed, err := c.Run(ctx, r, nil)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(printed), result)
}

// connection returns the connection to a host, which must be in the latest view.
func (f *Fleet) connection(h *recovery.Host) *hostConn {
	return f.hosts[slices.IndexFunc(f.hosts, func(c *hostConn) bool { return c.report.Destination == h.Destination })]
}

// Run implements [recovery.Executor].
func (f *Fleet) Run(ctx context.Context, step *recovery.Step, on *recovery.Host, limit time.Duration) (string, error) {
	c := f.connection(on)
	r := f.withLogin(remote.Request{Commands: step.Commands(on), Limit: limit}, c)
	progress := func(line string) { f.Progress(on.Name, cmp.Or(line, string(step.Kind))) }

	if step.Kind == recovery.Readdress {
		_, err := provision.Readdress.On(ctx, runner{c}, c.move)
		return "", err
	}
	if step.Kind == recovery.Save {
		c.emptyCache(ctx)
		return "", f.save(ctx, r, on, progress)
	}
	if step.Kind == recovery.SavePresent {
		return f.write(ctx, r, on, progress)
	}

	if step.NeedsStore() {
		if err := f.sendFile(ctx, c); err != nil {
			return "", err
		}
		r = f.withStores(r, c, f.storesOf(on)...)
	}
	if step.Kind == recovery.Restore {
		r.Settings.Backups.CacheDir = c.cacheDir
	}

	printed, err := c.Run(ctx, r, progress)
	if err == nil {
		c.after = step.Kind
	}
	return printed, err
}

// GoBack turns the recovery into a rollback. The hosts will reread the stores to find the requested moment.
func (f *Fleet) GoBack(r *recovery.Rollback) {
	f.installation = f.view().Backup.Installation
	f.Rollback = r
	f.forgetBackup()
}

// SetRoster implements [recovery.Executor].
func (f *Fleet) SetRoster(ctx context.Context, roster *recovery.Roster) error {
	return setFile(ctx, f.hosts, recovery.RosterFile, roster)
}

// SetRolledBack implements [recovery.Executor].
func (f *Fleet) SetRolledBack(ctx context.Context, r *recovery.Rollback) error {
	return setFile(ctx, f.hosts, recovery.RollbackFile, r)
}

// setFile writes content as JSON to a file on all hosts, or removes the file if content is nil. Success on one host is
// enough, because other hosts may have full disks.
func setFile[T any](ctx context.Context, hosts []*hostConn, name string, content *T) error {
	data, err := json.Marshal(content)
	if err != nil {
		return err
	}

	errs := parallel(hosts, func(c *hostConn) error {
		commands := []remote.Command{{Args: []string{"rm", "-f", name}}}
		if content != nil {
			if err := remote.Send(ctx, c, name, bytes.NewReader(data)); err != nil {
				return err
			}
			// The etcdha daemon must be able to read the file.
			commands = []remote.Command{{Args: []string{"chmod", "644", name}}, {Args: []string{"sync", name}}}
		}

		_, err := c.Run(ctx, remote.Request{Commands: commands, Limit: time.Minute}, nil)
		return err
	})

	if slices.Contains(errs, nil) {
		return nil
	}
	return errors.Join(errs...)
}

// parallel calls fn for all items concurrently, and returns the errors in the order of the items.
func parallel[T any](items []T, fn func(T) error) []error {
	errs := make([]error, len(items))
	var all fail.Group
	for i, item := range items {
		all.Go(func() { errs[i] = fn(item) })
	}
	all.Wait()
	return errs
}
