package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/clutter"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/progress"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/restore/rehearsal"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

var _ = register(jobname.VerifyForeign, deferrable((*Worker).verifyForeign))

// verifyForeign verifies and rehearses the newest snapshot of another tool. It writes nothing into the store of that tool.
func (w *Worker) verifyForeign(ctx context.Context, run cronjobs.Run) (string, error) {
	if w.cluster.IsOffline() {
		w.pruneRecords(ctx, run)
	}

	newest, err := w.NewestForeign(ctx)
	if err != nil {
		return "", err
	}

	step := fmt.Sprintf("rehearse %s, %d bytes, modified %d", newest.Key, newest.Size, newest.Modified.UnixNano())
	report, err := cronjobs.Step(run, step, func() (*dbfile.Report, error) { return w.rehearseForeign(ctx, newest) })
	if errors.Is(err, seal.ErrNoIdentity) {
		err = fail.ReplaceHint(fail.As(fail.ErrUsage, err), "add its private key to encryption.identityFiles")
	}
	if errors.Is(err, fail.ErrVerification) && w.hasChanged(ctx, newest) {
		// The file changed while it was read. Report that instead of damage, so that a retry reads the complete file.
		err = errors.New("it is still being written")
	}
	if errors.Is(err, fail.ErrVerification) && fail.Hint(err).IsZero() {
		err = fail.WithHint(err, "check the tool that takes the snapshots; if this file is not a snapshot, set foreign.match to exclude it")
	}

	if err == nil {
		err = w.trustForeign(ctx, newest, report)
	}
	if err != nil {
		return "", fmt.Errorf("snapshot %s: %w", newest.Key, err)
	}

	return fmt.Sprintf("%s of %s UTC, with %s at revision %d, restored and compared", newest.Key, status.Date(newest.Modified),
		english.Plural(int(report.TotalKeys), "key", ""), report.CurrentRevision()), nil
}

// usedStores returns the cluster's stores. If the cluster has a verify-foreign job, the other backup tool's store is included.
func (w *Worker) usedStores() []config.Store {
	if !w.cluster.Has(jobname.VerifyForeign) {
		return w.cluster.Stores
	}
	return append(slices.Clone(w.cluster.Stores), w.cluster.Foreign.Store)
}

// pruneRecords removes old job records. The prune job normally does that, but a cluster that is configured without endpoints
// cannot have a prune job.
func (w *Worker) pruneRecords(ctx context.Context, run cronjobs.Run) {
	_, err := w.forEachStore(ctx, run, func(ctx context.Context, v *openedStore) (string, error) {
		return "", (&pruner{Worker: w, store: v, run: run}).removeRecords(ctx)
	})
	if err != nil {
		w.Log.Warn("cannot remove old entries from the job history", "error", err)
	}
}

// writePause is how long a snapshot file must stay unchanged to be considered complete. It is longer than a backup tool
// pauses between writes.
const writePause = 3 * time.Second

// hasChanged reports whether f has changed size or is no longer the newest snapshot. Some tools write snapshots in place.
func (w *Worker) hasChanged(ctx context.Context, f storage.File) bool {
	_ = timer.Sleep(ctx, min(writePause, writePause-w.Now().Sub(f.Modified))) // NewestForeign fails if ctx has ended
	current, err := w.NewestForeign(ctx)
	return err == nil && (current.Key != f.Key || current.Size != f.Size)
}

// NewestForeign returns the other backup tool's most recently modified snapshot. It ignores files that are dated in the
// future. If the store has no snapshot younger than the maximum age, the error is a [fail.ErrVerification].
func (w *Worker) NewestForeign(ctx context.Context) (storage.File, error) {
	store, err := w.Stores.open(ctx, w.cluster.Foreign.Store, w.Options)
	if err != nil {
		return storage.File{}, err
	}
	return callStore(ctx, store, func(ctx context.Context, _ *call) (storage.File, error) { return w.newestForeignIn(ctx, store.Store) })
}

func (w *Worker) newestForeignIn(ctx context.Context, store storage.Store) (newest storage.File, _ error) {
	c := w.cluster.Foreign
	browser, ok := store.(storage.Browser)
	if !ok {
		return newest, fail.Usagef("%s cannot list files written by other backup tools", store)
	}

	for f, err := range browser.Browse(ctx) {
		if err != nil {
			return newest, err
		}
		if isSnapshot(f.Key, c.Match) && !f.Modified.Before(newest.Modified) && !w.isFuture(f.Modified) {
			newest = f
		}
	}

	switch age := w.Now().Sub(newest.Modified); {
	case newest.Key == "":
		return newest, fail.WithHint(fail.Verificationf("%s has no snapshot", store),
			"check the tool that takes the snapshots, its host's clock, the store URL, and foreign.match")
	case age > c.MaxAge:
		return newest, fail.WithHint(fail.Verificationf("the other backup tool has stopped taking snapshots: the newest one, %s, is %s old",
			newest.Key, status.Age(age)),
			"check the tool that takes the snapshots, or raise foreign.maxAge")
	}
	return newest, nil
}

// auxiliaryFile matches unfinished files, checksums, notes, and the manifests that OpenShift saves.
var auxiliaryFile = regexp.MustCompile(
	`(?i)\.(part|partial|tmp|lock|md5|sha\d*(sum)?|sig|asc|json|ya?ml|log|txt|md|sh)$|^static_kuberesources_|^\w+sums$`)

// These patterns recognize a node's certificates and manifests, which backup scripts often save next to the snapshots.
var (
	nodeFile      = regexp.MustCompile(`(?i)\.(crt|csr|key|pem|pub|conf)$`)
	archiveFile   = regexp.MustCompile(`(?i)\.(tar|tgz|zip)(\.|$)`)
	nodeWords     = regexp.MustCompile(`(?i)(^|[^a-z])(pki|certs?|certificates|ssl|tls|manifests|etc.kubernetes)([^a-z]|$)`)
	snapshotWords = regexp.MustCompile(`(?i)snap|(^|[^a-z])(db|data|and|with)[^a-z]`)
)

// hasOnlyNodeFiles reports whether the file name base suggests a node's certificates or manifests rather than a
// snapshot. It returns false for an archive if pattern explicitly selects such archives.
func hasOnlyNodeFiles(base, pattern string) bool {
	isTheirArchive := archiveFile.MatchString(base) && nodeWords.MatchString(base) && !snapshotWords.MatchString(base)
	return nodeFile.MatchString(base) || isTheirArchive && !nodeWords.MatchString(pattern)
}

// isSnapshot reports whether a file name looks like the name of a snapshot. The content is not checked, because a
// damaged snapshot can contain anything. Hidden directories are excluded, because k3s keeps its metadata there.
func isSnapshot(name, pattern string) bool {
	_, base := path.Split(name)
	if base == "" || strings.Contains("/"+name, "/.") || auxiliaryFile.MatchString(base) {
		return false
	}

	matches, _ := path.Match(cmp.Or(pattern, "*"), base) // the pattern was validated with the configuration
	return matches && !clutter.Is(name) && !hasOnlyNodeFiles(base, pattern)
}

func (w *Worker) rehearseForeign(ctx context.Context, f storage.File) (*dbfile.Report, error) {
	work, err := throwaway.NewDir(cmp.Or(w.SpoolDir, os.TempDir()))
	if err != nil {
		return nil, err
	}
	defer work.Close()

	name := filepath.Join(work.Path, "snapshot")
	if err := download(diskspace.Temporary(ctx), f, name); err != nil {
		return nil, err
	}

	src, err := source.FromFile(name, func() (*seal.Identities, error) { return w.identities, nil }, w.Now)
	if err != nil {
		return nil, err
	}
	in, err := src.Verify(ctx, w.SpoolDir)
	if err != nil {
		return nil, err
	}
	defer in.Close()

	checks, logs, err := rehearsal.RunVerified(ctx, in.Verification, in.Plain, in.Size, w.rehearsalOptions())
	w.keepLogs(w.cluster.Foreign.Store.Name, logs)
	if err != nil {
		return nil, err
	}
	if err := checks.Err(); err != nil {
		return nil, err
	}

	if in.Report.TotalKeys == 0 {
		return nil, fail.Verificationf("it has no keys")
	}
	return in.Report, nil
}

func download(ctx context.Context, f storage.File, name string) error {
	const hint = "choose a spoolDir with more free space"
	if err := diskspace.Check(ctx, filepath.Dir(name), f.Size, hint); err != nil {
		return err
	}

	r, err := f.Open(ctx)
	if err != nil {
		return err
	}
	defer r.Close()

	w, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, atomicfile.Mode)
	if err != nil {
		return err
	}

	metered := diskspace.NewMeter(ctx, filepath.Dir(name), hint).Writer(w)
	_, err = io.Copy(progress.Writer(ctx, metered, f.Size, nil), io.LimitReader(r, f.Size+1))
	return errors.Join(err, w.Close())
}
