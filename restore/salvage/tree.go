package salvage

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/etcdha/etcdha/internal/dbcopy"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A dbFile is a member's db, a db that the member received from the leader, or a snapshot.
type dbFile struct {
	name string
	*io.SectionReader
	file       *os.File // nil for a snapshot
	isSnapshot bool
	hasDigest  bool  // the file ends with a correct digest
	err        error // why bbolt must not open the file, or nil
	trees      []*tree
}

// A tree is the state of a db after one commit. A bbolt file keeps the trees of its last two commits.
type tree struct {
	*dbfile.Content
	file    *dbFile
	db      *dbfile.File
	members members
	leases  map[int64]int64  // TTL in seconds, by lease id
	damaged map[string]error // read errors by bucket name, excluding the key bucket

	first, last int64 // revisions of the first and last readable record; 0 if no record is readable
	digests     digests
	lost        ranges // the revisions that unreadable pages may have contained
	lostErr     error  // the error of the first unreadable page
	ownCheck    *check // the result of checking this tree without the other trees
}

// openRegular opens a regular file. It refuses a pipe or a device, which could block forever.
func openRegular(name string) (*os.File, fs.FileInfo, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, nil, errors.New("not a regular file")
	}

	f, err := os.Open(name)
	return f, info, err
}

func openDBFile(name string) *dbFile {
	f, info, err := openRegular(name)
	if err != nil {
		return &dbFile{name: name, err: err, SectionReader: io.NewSectionReader(bytes.NewReader(nil), 0, 0)}
	}
	return &dbFile{name: name, file: f, SectionReader: io.NewSectionReader(f, 0, info.Size())}
}

// read finds the trees of the file, and compares each with the log.
func (f *dbFile) read(ctx context.Context, h *history) error {
	if f.err != nil {
		return nil
	}

	db, report, err := inspect(ctx, f, f.Size())
	f.err = err
	f.hasDigest = err == nil && db.Digest(ctx) == nil

	for _, state := range dbfile.OpenDamaged(ctx, f, f.Size()) {
		// The tree of the previous commit is not needed if the newest tree is intact.
		isNewestIntact := len(f.trees) > 0 && f.err == nil && f.trees[0].err() == nil
		if isNewestIntact && f.trees[0].beginsLike(ctx, state) {
			break
		}

		t := &tree{file: f, db: state}
		t.readBuckets(ctx)
		t.findLostPages(ctx)
		t.ownCheck, err = checkRecords(ctx, &merge{tree: t}, h)
		if err != nil {
			return err
		}
		f.trees = append(f.trees, t)
	}

	lacksIndex := f.err == nil && report.RaftIndex == 0
	if lacksIndex && (report.Records > 0 || len(f.trees) > 0) {
		f.err = errors.New("the db does not record its last applied raft entry")
	}
	return context.Cause(ctx)
}

// isRelated reports whether two files are known to have the same history.
func (f *dbFile) isRelated(other *dbFile) bool {
	for _, a := range f.trees {
		for _, b := range other.trees {
			if related, _ := a.digests.compare(b.digests); related {
				return true
			}
		}
	}
	return f == other
}

// inspect checks every page and record of a db.
func inspect(ctx context.Context, r io.ReaderAt, size int64) (*dbfile.File, *dbfile.Report, error) {
	db, err := dbfile.Open(r, size)
	if err != nil {
		return nil, nil, err
	}
	report, err := db.Inspect(ctx)
	return db, report, err
}

// etcdVersion matches a valid storage version or cluster version in a db. etcd does not start if a version is malformed.
var etcdVersion = regexp.MustCompile(`^(3\.\d+\.0)?$`)

func (t *tree) readBuckets(ctx context.Context) {
	t.Content, t.damaged = t.db.ReadableContent(ctx)
	markDamaged := func(bucket backend.Bucket, err error) {
		if err != nil {
			t.damaged[bucket.String()] = err
		}
	}

	for _, bucket := range []backend.Bucket{schema.AuthUsers, schema.AuthRoles} {
		markDamaged(bucket, t.db.ForEach(ctx, bucket.String(), nil, func(_, _ []byte) error { return nil }))
	}

	// etcd panics if a key in these buckets is not a member id.
	for _, bucket := range []backend.Bucket{schema.Members, schema.MembersRemoved} {
		markDamaged(bucket, t.db.ForEach(ctx, bucket.String(), nil, func(key, _ []byte) error {
			_, err := strconv.ParseUint(string(key), 16, 64)
			return err
		}))
	}

	t.leases = make(map[int64]int64)
	markDamaged(schema.Lease, t.db.ForEachLease(ctx, func(l dbfile.Lease) error {
		t.leases[l.ID] = l.TTL
		return nil
	}))
	t.members = membersOf(t.Content)

	if !etcdVersion.MatchString(t.StorageVersion) || !etcdVersion.MatchString(t.ClusterVersion) {
		markDamaged(schema.Meta, errors.New("malformed version"))
	}
}

// findLostPages records which revisions may have been on unreadable pages. It uses the range between the readable records
// before and after each page. The bbolt keys in the parent page would give a smaller range, but may themselves be
// damaged.
func (t *tree) findLostPages(ctx context.Context) {
	inGap := false
	for r, err := range t.db.ReadableRecords(ctx) {
		if err != nil {
			inGap = true
			t.lostErr = cmp.Or(t.lostErr, err)
			continue
		}

		// Include the last readable revision, because its records may continue on the lost page.
		if inGap {
			t.lost.add(max(t.last, 1), r.Main-1+min(r.Sub, 1))
		}

		t.digests = append(t.digests, digestOf(r))
		inGap = false
		t.first = cmp.Or(t.first, r.Main)
		t.last = r.Main
	}

	if inGap {
		t.lost.add(max(t.last, 1), noEnd)
	}
}

// checkWith repeats the check of t, this time comparing its records with those of the other trees. If the comparison reveals
// damage that the check of t alone has missed, checkWith records that damage in t.
func (t *tree) checkWith(ctx context.Context, all []*tree, h *history) (*check, error) {
	m := newMerge(t, all)
	if m.addsNothing() {
		same := *t.ownCheck
		same.merge = m
		return &same, nil
	}

	c, err := checkRecords(ctx, m, h)
	if t.lostErr == nil && len(c.donors) > 0 {
		c.recordError("some revisions in the db differ from other copies of the data")
	}
	t.ownCheck.err = cmp.Or(t.ownCheck.err, c.err)
	return c, err
}

// beginsLike reports whether t and other begin at the same revision. See [merge.lacksBeginning].
func (t *tree) beginsLike(ctx context.Context, other *dbfile.File) bool {
	for r, lost := range other.ReadableRecords(ctx) {
		return lost == nil && r.Main == t.first
	}
	return false
}

func (t *tree) applied() Position { return Position{t.RaftTerm, t.RaftIndex} }

// hasSettings reports whether the buckets that hold settings, such as users and roles, are readable. It ignores damage to
// the lease bucket, which can be rebuilt from the keys. It also ignores damage to the member buckets, which a restore
// replaces.
func (t *tree) hasSettings() bool {
	for name := range t.damaged {
		if name != schema.Lease.String() && name != schema.Members.String() && name != schema.MembersRemoved.String() {
			return false
		}
	}
	return true
}

// err returns the first damage of the tree.
func (t *tree) err() error {
	if names := slices.Sorted(maps.Keys(t.damaged)); len(names) > 0 {
		return fmt.Errorf("bucket %q: %w", names[0], t.damaged[names[0]])
	}
	return cmp.Or(t.lostErr, t.ownCheck.err)
}

func (t *tree) String() string {
	if t != t.file.trees[0] {
		return t.file.name + " as of its previous transaction"
	}
	return t.file.name
}

// isOpenedByBolt reports whether bbolt can safely open the file and would use this tree.
func (t *tree) isOpenedByBolt() bool { return t.file.err == nil && t == t.file.trees[0] }

// copyTo copies the db's pages to a new file.
func (t *tree) copyTo(ctx context.Context, name string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}

	from, _, _ := t.file.Outer() // use the underlying file, so that the kernel can do the copy
	return errors.Join(dbcopy.Copy(ctx, f, from, 0, t.db.Extent(), nil), f.Close())
}
