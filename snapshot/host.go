package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
)

// From says how a save gets the db of a member.
type From string

const (
	// FromAuto copies the db file of a member on this host, if the file is readable and has at least 16 MiB. If there is no
	// such file or the copy fails, a member sends its db over the network.
	FromAuto From = "auto"

	// FromHost copies the db file of a member on this host, or fails.
	FromHost From = "host"

	// FromStream always has a member send its db over the network.
	FromStream From = "stream"
)

// minHostCopy is the size in bytes of the smallest db file that a save copies directly. Copying is safe only while the member's
// snapshot stream is paused; see [pausedSnapshot]. The stream of a much smaller db cannot be paused, because the whole db fits
// into the stream's buffers.
const minHostCopy = 16 << 20

// Host configures how a save copies the db file of a member on this host. It can be reused for many saves.
type Host struct {
	From From // default FromAuto

	// DataDir is the data directory of the member on this host. By default, a save looks at the open files of running
	// etcd processes and at /var/lib/etcd.
	DataDir string

	// Guard is the command line of a helper process that calls [GuardConnection]. A save cannot copy the db file without it.
	Guard []string

	mu     sync.Mutex
	logged string // the last logged reason for not copying the db file
}

// dbOnHost is the db file of a member on this host.
type dbOnHost struct {
	datadir.Files
	guard    []string
	required bool // true if a failed copy must fail the save, with no fallback to a snapshot stream
}

// These errors are ordinary reasons for not copying the db file, so they are not logged.
var (
	errNotOnHost = errors.New("no cluster member is running on this host")
	errSmall     = errors.New("the db is too small for a file copy")
)

// errOtherMember means that a data directory does not belong to any connected member.
var errOtherMember = errors.New("the member is not among the given endpoints")

// ChooseOnHost returns the member to take a backup from, like [Cluster.Choose]. It prefers a member that runs on this host,
// because [Save] can copy that member's db file instead of receiving the db over the network.
//
// If h.From is [FromHost] and no db file can be copied, ChooseOnHost returns an error. With [FromAuto], it falls back to a
// member that sends its db over the network, and logs any unexpected reason for the fallback. Consecutive calls log the same
// reason only once.
//
// ChooseOnHost does not look for a db file with [FromStream], or for an emergency backup with [FromAuto].
func (c *Cluster) ChooseOnHost(ctx context.Context, h *Host, emergency bool) (*Member, error) {
	if h.From == FromStream || h.From != FromHost && emergency {
		return c.Choose(ctx, emergency)
	}

	err := c.locate(ctx, h)
	if err != nil && h.From == FromHost && len(c.skipped) > 0 { // the member on this host may be slow
		if err := c.connectSkipped(ctx); err != nil {
			return nil, err
		}
		err = c.locate(ctx, h)
	}
	if h.From != FromHost {
		h.logOnce(c.log, err)
		return c.Choose(ctx, emergency)
	}

	if err == nil {
		var m *Member
		m, err = c.Choose(ctx, emergency)
		if err != nil || m.onHost != nil {
			return m, err
		}

		err = errors.New("the member on this host cannot be the source of a backup")
		if slices.ContainsFunc(c.Members, func(m *Member) bool { return m.onHost != nil && m.Status.IsLearner }) {
			err = errors.New("the member on this host is a learner")
		}
	}
	return nil, fail.WithHint(fmt.Errorf("cannot copy the db file from this host: %w", err), "%s", hostHint)
}

const hostHint = "to copy the db file, run etcdha on a member's host, as root or as etcd's user. The db must be 16 MiB or more. " +
	"If that is not possible, let the member stream its db"

// logOnce logs why the db file is not copied, unless the previous call had the same reason.
func (h *Host) logOnce(log *slog.Logger, err error) {
	reason := ""
	if err != nil && !errors.Is(err, errNotOnHost) && !errors.Is(err, errSmall) {
		reason = err.Error()
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if reason != "" && reason != h.logged {
		log.Info("cannot copy the db file from this host, so a member will stream it instead", "reason", reason)
	}
	h.logged = reason
}

// locate finds the members on this host whose db files can be copied.
func (c *Cluster) locate(ctx context.Context, h *Host) error {
	candidates := []datadir.Files{datadir.In(h.DataDir)}
	if h.DataDir == "" {
		candidates = append(datadir.Running(), datadir.In(datadir.Default))
	}

	for _, m := range c.Members {
		m.onHost = nil
	}

	reason := errNotOnHost
	for _, files := range candidates {
		m, err := c.owner(files)
		if err == nil && m.onHost != nil {
			continue // an earlier candidate directory has already supplied this member's db file
		}
		if err == nil && m.Status.DbSize < minHostCopy {
			err = errSmall
		}
		if err == nil {
			err = m.checkOwnsFiles(ctx, m.client, files)
		}

		switch {
		case err == nil:
			m.onHost = &dbOnHost{Files: files, guard: h.Guard, required: h.From == FromHost}
			reason = nil
		case reason == nil:
			// An earlier candidate directory has a db file that can be copied, so this directory's error does not matter.
		case h.DataDir != "" || !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errOtherMember):
			reason = err
		}
	}

	return reason
}

// owner returns the member that the files belong to. It also checks that the db file is readable.
func (c *Cluster) owner(files datadir.Files) (*Member, error) {
	owner, err := files.Owner()
	if err != nil {
		return nil, err
	}

	m := c.Member(owner.Member)
	if m == nil || owner.Cluster != c.ID {
		return nil, fmt.Errorf("%s belongs to member %x of cluster %x: %w", files.DB, owner.Member, owner.Cluster, errOtherMember)
	}

	db, err := os.Open(files.DB)
	if err != nil {
		return nil, err
	}
	return m, db.Close()
}
