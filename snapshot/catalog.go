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

// Names of the objects and directories of a backup; see docs/store-format.md.
const (
	dataStem      = "db" // compression and encryption each add a suffix
	manifestName  = "manifest.json"
	signatureName = "manifest.sig"
	reportsDir    = "reports"
	holdsDir      = "holds"
	snapshotsDir  = "snapshots"
)

func dataName(f seal.Format) string { return dataStem + f.Suffix() }

// maxSmallObject is the size limit for reading a record or a signature, in bytes.
const maxSmallObject = 4 << 20

// parallelReads is how many small objects are read at the same time, to hide the
// round trips of a remote store.
const parallelReads = 8

// Catalog gives access to the backups of one named cluster in a store.
type Catalog struct {
	Store   storage.Store
	Cluster string // the name that the user gave the cluster
	Lineage string // "" for all lineages of the cluster

	// VerifyKeys are the public keys that may have signed a manifest. If there are
	// none, signatures are not checked.
	VerifyKeys []ed25519.PublicKey

	// Identities decrypt backups. Without them, encrypted backups can still be
	// listed, compared with their manifest, and copied.
	Identities *seal.Identities

	// CacheDir is a private, temporary directory for decoded snapshots, or "" for no cache. If there is ample disk space, Fetch
	// keeps a decompressed and decrypted copy of each snapshot that it has to decode. Later calls read the cached file instead of
	// the store. The caller removes the directory.
	CacheDir string

	// Connect connects to the live cluster, so that the cluster's etcd keys can be compared with a backup. It is used by the
	// methods that receive the cluster's status, but no connection. If Connect is nil, these methods compare only raft counters
	// and revisions, and cannot distinguish a cluster from its clone.
	Connect func(context.Context) (*Cluster, error)

	// MayAct is an optional hook that can cancel a save into this catalog or a copy from it. It is called right before
	// the manifest is written. If it returns an error, the backup is not created.
	MayAct func() error

	// Now returns the current time, which is used to detect backups dated in the future. A nil Now disables this check.
	Now func() time.Time

	// Log receives a warning if "latest" skips newer, suspicious backups. It may be nil.
	Log *slog.Logger

	// Progress reports the progress of Fetch and Copy. Fetch counts decoded bytes, and Copy counts stored bytes. It may be nil.
	Progress func(done, total int64)
}

// Backup is a committed backup. A backup is committed once its manifest is stored.
type Backup struct {
	*Manifest
	prefix  string
	reports []string // object keys, oldest first
	holds   []string // object keys of holds and releases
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

// entry groups the objects that are stored under one backup id. The manifest may be missing.
type entry struct {
	prefix  string
	objects []storage.Object
}

func (e *entry) id() string { return path.Base(e.prefix) }

func (e *entry) lineage() string { return path.Base(path.Dir(path.Dir(e.prefix))) }

func (e *entry) isCommitted() bool {
	return slices.ContainsFunc(e.objects, func(o storage.Object) bool { return o.Key == path.Join(e.prefix, manifestName) })
}

// keysIn returns the sorted object keys in a subdirectory of the entry.
func (e *entry) keysIn(dir string) []string {
	var keys []string
	for _, o := range e.objects {
		if path.Dir(o.Key) == path.Join(e.prefix, dir) {
			keys = append(keys, o.Key)
		}
	}
	return keys
}

// ErrForeign means that the search for backups was abandoned because the store has too many unrelated objects.
var ErrForeign = errors.New("found many unrelated objects in the store, but no backups")

// maxForeign is the number of consecutive objects from other programs after which a search for backups gives up. Listing
// that many objects takes ten S3 requests.
const maxForeign = 10_000

// isEtcdhaKey reports whether an object key belongs to a backup, a change log or a job. parts is the key split at slashes.
func isEtcdhaKey(parts []string) bool {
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
			continue // not part of a backup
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

// prefix returns the key prefix of the catalog's backups.
func (c *Catalog) prefix() string { return path.Join(c.Cluster, c.Lineage) + "/" }

// List returns the readable backups, oldest first, and a Problem for each unreadable backup.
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
		err = unavailableError(problems)
	}
	if err != nil {
		return nil, nil, err
	}
	return backups, problems, nil
}

func byStart(a, b *Backup) int {
	return cmp.Or(a.Started.Compare(b.Started), strings.Compare(a.prefix, b.prefix))
}

// Clusters returns the names of the clusters that have backups in the store. If it meets more than [maxForeign]
// unrelated objects in a row, it returns the names found so far along with [ErrForeign].
func (c *Catalog) Clusters(ctx context.Context) ([]string, error) {
	var names []string
	foreign := 0
	for object, err := range c.listBackups(ctx, "") {
		if err != nil {
			return names, fmt.Errorf("list %s: %w", c.Store, err)
		}

		parts := strings.Split(object.Key, "/")
		switch {
		case !isEtcdhaKey(parts):
			foreign++
			if foreign > maxForeign {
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

// readManifests reads the listed backups. It returns the readable backups, oldest first, and a Problem for each of the rest.
func (c *Catalog) readManifests(ctx context.Context, listed []Listing) ([]*Backup, []Problem, error) {
	backups := make([]*Backup, len(listed))
	problems := make([]Problem, len(listed))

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

// unavailableError returns the first error among problems that is [storage.ErrUnavailable], or nil. Such an error can mean that
// the store lists its objects but cannot deliver their content.
//
// A caller that lists backups should return this error only if no backup was readable. A missing permission or a bad disk can
// make a single object unreadable, and that must not hide the other backups.
func unavailableError(problems []Problem) error {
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

// readSmall reads an object of at most maxSmallObject bytes into memory.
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

// recordReader supplies the bytes of a record or a manifest to Put. It implements [storage.Lasting], so that the store keeps the
// object even if the writer has given up waiting for the Put. Another etcdha instance may already rely on the object by then.
type recordReader struct{ *bytes.Reader }

func newRecordReader(data []byte) recordReader { return recordReader{bytes.NewReader(data)} }

// Lasting implements [storage.Lasting].
func (recordReader) Lasting() {}

// putRecord stores v as a record and reads it back. A store may acknowledge a write that it has lost, and the loss of a
// record such as a hold must not go unnoticed.
func (c *Catalog) putRecord(ctx context.Context, key string, v any) error {
	data, err := encodeRecord(v)
	if err != nil {
		return err
	}

	if err := c.Store.Put(ctx, key, newRecordReader(data)); err != nil {
		return err
	}
	return c.checkContent(ctx, key, data)
}
