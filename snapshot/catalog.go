package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"io"
	"log/slog"
	"path"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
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

	// ListsRecent lets the catalog omit old backups of a very long lineage, so that its memory does not grow with the store. It
	// keeps the backups that a save depends on. Do not set it to read, copy or prune backups.
	ListsRecent bool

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

	remembered *rememberedListings // nil unless [Catalog.ListOnce] was called
}

// Backup is a committed backup. A backup is committed once its manifest is stored.
type Backup struct {
	*Manifest
	prefix  string
	reports []string // object keys, oldest first
	holds   []string // object keys of holds and releases
	entry   *entry   // nil if the backup does not come from a listing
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

// prefix returns the key prefix of the catalog's backups.
func (c *Catalog) prefix() string { return path.Join(c.Cluster, c.Lineage) + "/" }

func byStart(a, b *Backup) int {
	return cmp.Or(a.Started.Compare(b.Started), strings.Compare(a.prefix, b.prefix))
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

	defer c.remembered.forget()
	if err := c.Store.Put(ctx, key, newRecordReader(data)); err != nil {
		return err
	}
	return c.checkContent(ctx, key, data)
}
