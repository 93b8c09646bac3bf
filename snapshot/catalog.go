package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// Names below a backup's own prefix; see docs/store-format.md.
const (
	dataStem      = "db" // and what the sealing adds
	manifestName  = "manifest.json"
	signatureName = "manifest.sig"
	reportsDir    = "reports"
	holdsDir      = "holds"
	snapshotsDir  = "snapshots"
)

func dataName(f seal.Format) string { return dataStem + f.Suffix() }

// maxSmallObject is the largest record or signature that is read, in bytes.
const maxSmallObject = 4 << 20

// parallelReads is how many small objects are read at the same time, to hide the
// round trips of a remote store.
const parallelReads = 8

// Catalog is the backups of one named cluster in a store.
type Catalog struct {
	Store   storage.Store
	Cluster string // the user's name for it
	Lineage string // "" for all lineages of the cluster

	// VerifyKeys are the public keys that may have signed a manifest. If there are
	// none, signatures are not checked.
	VerifyKeys []ed25519.PublicKey

	// Identities decrypt backups. Without them, encrypted backups can still be
	// listed, compared with their manifest, and copied.
	Identities *seal.Identities

	// CacheDir is a private, temporary directory, or "". If it has much room, Fetch keeps each compressed or encrypted snapshot
	// there in plain form, and reads that file the next time in place of the stored one. The caller removes the directory.
	CacheDir string

	// Connect connects to the live cluster, for the methods that get only its status. If it is nil, they compare counters alone,
	// and cannot tell a cluster from its clone.
	Connect func(context.Context) (*Cluster, error)

	// MayAct is called right before a save into this catalog, or a copy from it, writes
	// the manifest. If it returns an error, there is no backup. It may be nil.
	MayAct func() error

	// Now is the clock that reports whether a backup is dated in the future. If it is
	// nil, no backup is.
	Now func() time.Time

	// Log gets a warning if newer backups than "latest" are suspicious. It may be nil.
	Log *slog.Logger

	// Progress is called with the progress of a Fetch in plain bytes, and of a Copy in
	// stored bytes. It may be nil.
	Progress func(done, total int64)
}

// Backup is a committed backup: one that has a manifest.
type Backup struct {
	*Manifest
	prefix  string
	reports []string // keys, oldest first
	holds   []string // keys of holds and releases
}

// Problem is a backup that cannot be read.
type Problem struct {
	ID      string
	Lineage string
	Err     error
}

func backupPrefix(cluster, lineage, id string) string {
	return path.Join(cluster, lineage, snapshotsDir, id)
}

// entry has the objects under one id. It may have no manifest.
type entry struct {
	prefix  string
	objects []storage.Object
}

func (e *entry) id() string { return path.Base(e.prefix) }

func (e *entry) lineage() string { return path.Base(path.Dir(path.Dir(e.prefix))) }

func (e *entry) committed() bool {
	return slices.ContainsFunc(e.objects, func(o storage.Object) bool { return o.Key == path.Join(e.prefix, manifestName) })
}

// below returns the keys in a directory of the entry, in order.
func (e *entry) below(dir string) []string {
	var keys []string
	for _, o := range e.objects {
		if path.Dir(o.Key) == path.Join(e.prefix, dir) {
			keys = append(keys, o.Key)
		}
	}
	return keys
}

// ErrForeign means that a part of a store has too many objects of others to look for
// backups among them.
var ErrForeign = errors.New("found many unrelated objects in the store, but no backups")

// maxForeign is how many objects of others are listed in a row: ten requests to S3.
const maxForeign = 10_000

// isOurs reports whether a key has the form of a backup's, a log's or a job's. It was split at the
// slashes.
func isOurs(parts []string) bool {
	return len(parts) >= 4 && (parts[1] == jobsDir || parts[2] == snapshotsDir || parts[2] == changelog.Dir)
}

// entries lists the objects whose keys begin with prefix, grouped by id, in the order
// of the keys.
func (c *Catalog) entries(ctx context.Context, prefix string) ([]*entry, error) {
	var all []*entry
	for object, err := range c.listBackups(ctx, prefix) {
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", c.Store, err)
		}
		parts := strings.Split(object.Key, "/")
		if len(parts) < 5 || parts[2] != snapshotsDir {
			continue // of others, or not a backup
		}
		dir := path.Join(parts[:4]...)
		if len(all) == 0 || all[len(all)-1].prefix != dir {
			all = append(all, &entry{prefix: dir})
		}
		last := all[len(all)-1]
		last.objects = append(last.objects, object)
	}
	return all, nil
}

// prefix begins the keys of the catalog's backups.
func (c *Catalog) prefix() string { return path.Join(c.Cluster, c.Lineage) + "/" }

// List returns the committed backups, oldest first, and those that cannot be read.
func (c *Catalog) List(ctx context.Context) ([]*Backup, []Problem, error) {
	listed, err := c.Index(ctx)
	if err != nil {
		return nil, nil, err
	}
	return c.readAll(ctx, listed)
}

// readAll reads the manifests of a whole listing.
func (c *Catalog) readAll(ctx context.Context, listed []Listing) ([]*Backup, []Problem, error) {
	backups, problems, err := c.readManifests(ctx, listed)
	if err == nil && len(backups) == 0 {
		err = unavailable(problems)
	}
	if err != nil {
		return nil, nil, err
	}
	return backups, problems, nil
}

func byStart(a, b *Backup) int {
	return cmp.Or(a.Started.Compare(b.Started), strings.Compare(a.prefix, b.prefix))
}

// Clusters returns the names of the clusters that the store has backups of. After
// [maxForeign] other objects in a row, it returns those that it has found, and [ErrForeign].
func (c *Catalog) Clusters(ctx context.Context) ([]string, error) {
	var names []string
	foreign := 0
	for object, err := range c.listBackups(ctx, "") {
		if err != nil {
			return names, fmt.Errorf("list %s: %w", c.Store, err)
		}
		parts := strings.Split(object.Key, "/")
		switch {
		case !isOurs(parts):
			if foreign++; foreign > maxForeign {
				return names, fmt.Errorf("list %s: %w", c.Store, ErrForeign)
			}
			continue
		case len(parts) == 5 && parts[4] == manifestName && !slices.Contains(names, parts[0]):
			names = append(names, parts[0])
		}
		foreign = 0
	}
	return names, nil
}

// readManifests returns the listed backups that can be read, oldest first, and the others.
func (c *Catalog) readManifests(ctx context.Context, listed []Listing) ([]*Backup, []Problem, error) {
	backups, problems := make([]*Backup, len(listed)), make([]Problem, len(listed))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	for i, l := range listed {
		group.Go(func() (err error) {
			defer fail.Catch(&err)
			b, err := c.Read(ctx, l)
			switch {
			case err == nil:
				backups[i] = b
			case ctx.Err() != nil:
				return err
			default:
				problems[i] = Problem{ID: l.ID, Lineage: l.Lineage, Err: err}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, nil, err
	}
	backups = slices.DeleteFunc(backups, func(b *Backup) bool { return b == nil })
	slices.SortFunc(backups, byStart)
	return backups, slices.DeleteFunc(problems, func(p Problem) bool { return p.Err == nil }), nil
}

// unavailable returns the error of a store that lists its objects but returns none
// of them, or nil. Callers ask only if they could read no backup at all: one object
// that cannot be read, for lack of a permission or because of a bad disk, must not
// hide the others.
func unavailable(problems []Problem) error {
	for _, p := range problems {
		if errors.Is(p.Err, storage.ErrUnavailable) {
			return p.Err
		}
	}
	return nil
}

// readManifest returns a manifest, and its bytes as they are stored.
func (c *Catalog) readManifest(ctx context.Context, prefix string) (*Manifest, []byte, error) {
	data, err := c.readSmall(ctx, path.Join(prefix, manifestName))
	if err != nil {
		return nil, nil, err
	}
	m, err := parseManifest(data, path.Base(prefix))
	if err != nil {
		return nil, nil, err
	}
	if backupPrefix(m.Cluster.Name, m.Cluster.Lineage, m.ID) != prefix {
		return nil, nil, fail.Verificationf("the manifest belongs to %s/%s, but is stored under %s",
			m.Cluster.Name, m.Cluster.Lineage, prefix)
	}
	if len(c.VerifyKeys) == 0 {
		return m, data, nil
	}
	signature, err := c.readSmall(ctx, path.Join(prefix, signatureName))
	if errors.Is(err, storage.ErrNotExist) {
		return nil, nil, fail.As(fail.ErrVerification, errUnsigned)
	}
	if err != nil {
		return nil, nil, err
	}
	return m, data, checkSignature(c.VerifyKeys, data, signature)
}

func (c *Catalog) readSmall(ctx context.Context, key string) ([]byte, error) {
	r, err := c.Store.Open(ctx, key)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	data, err := io.ReadAll(io.LimitReader(r, maxSmallObject+1))
	if err == nil && len(data) > maxSmallObject {
		err = fail.Verificationf("%s is too large", key)
	}
	return data, err
}

// record reads the bytes of a record or a manifest. It is [storage.Lasting]: another
// instance may already rely on the object when the one that puts it stops waiting.
type record struct{ *bytes.Reader }

func newRecord(data []byte) record { return record{bytes.NewReader(data)} }

// Lasting implements [storage.Lasting].
func (record) Lasting() {}

// putRecord puts a record and reads it back. A hold, for example, must not depend on a
// store that confirms what it has not kept.
func (c *Catalog) putRecord(ctx context.Context, key string, v any) error {
	data, err := encodeRecord(v)
	if err != nil {
		return err
	}
	if err := c.Store.Put(ctx, key, newRecord(data)); err != nil {
		return err
	}
	return c.holdsSame(ctx, key, data)
}
