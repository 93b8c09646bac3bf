package foreign_test

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"context"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"filippo.io/age"
	"filippo.io/age/armor"
	"github.com/klauspost/compress/zstd"
	bolt "go.etcd.io/bbolt"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot/foreign"
	"github.com/etcdha/etcdha/storage/seal"
)

// newDB returns a db of bbolt with some hundred KiB, and 32 bytes after it.
func newDB(t testing.TB) []byte {
	path := filepath.Join(t.TempDir(), "db")
	db := must.Get(bolt.Open(path, 0o600, &bolt.Options{NoSync: true}))
	must.Do(db.Update(func(tx *bolt.Tx) error {
		value := make([]byte, 300_000)
		_, _ = rand.NewChaCha8([32]byte{1}).Read(value)
		return must.Get(tx.CreateBucket([]byte("key"))).Put([]byte("k"), value)
	}))
	must.Do(db.Close())
	return append(must.Get(os.ReadFile(path)), bytes.Repeat([]byte{7}, 32)...)
}

// named is a file in an archive.
type named struct {
	name    string
	content []byte
}

// zipped returns an archive as k3s writes it.
func zipped(files ...named) []byte {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, f := range files {
		must.Get(must.Get(w.CreateHeader(&zip.FileHeader{Name: f.name, Method: zip.Deflate})).Write(f.content))
	}
	must.Do(w.Close())
	return b.Bytes()
}

func tarred(files ...named) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	must.Do(w.WriteHeader(&tar.Header{Name: "backup/", Typeflag: tar.TypeDir, Mode: 0o755}))
	for _, f := range files {
		must.Do(w.WriteHeader(&tar.Header{Name: f.name, Size: int64(len(f.content)), Mode: 0o600}))
		must.Get(w.Write(f.content))
	}
	must.Do(w.Close())
	return b.Bytes()
}

func through(content []byte, open func(io.Writer) io.WriteCloser) []byte {
	var b bytes.Buffer
	w := open(&b)
	must.Get(w.Write(content))
	must.Do(w.Close())
	return b.Bytes()
}

func gzipped(content []byte) []byte {
	return through(content, func(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) })
}

func zstded(content []byte) []byte {
	return through(content, func(w io.Writer) io.WriteCloser { return must.Get(zstd.NewWriter(w)) })
}

// keys has an identity for the output of encrypted.
type keys struct {
	*age.X25519Identity
	ids *seal.Identities
}

func newKeys(t testing.TB) keys {
	k := keys{must.Get(age.GenerateX25519Identity()), new(seal.Identities)}
	file := filepath.Join(t.TempDir(), "key.txt")
	must.Do(os.WriteFile(file, []byte(k.String()), 0o600))
	must.Do(k.ids.AddFile(file, nil))
	return k
}

func (k keys) encrypted(content []byte) []byte {
	return through(content, func(w io.Writer) io.WriteCloser { return must.Get(age.Encrypt(w, k.Recipient())) })
}

func unpack(file []byte, ids *seal.Identities) ([]byte, error) {
	var b bytes.Buffer
	err := foreign.Unpack(context.Background(), bytes.NewReader(file), int64(len(file)), ids, &b)
	return b.Bytes(), err
}

// The files of other tools are unpacked to their snapshots.
func TestUnpackReadsFormatsOfOtherTools(t *testing.T) {
	db, k := newDB(t), newKeys(t)
	notes := named{"backup/notes.txt", []byte("taken before the upgrade")}
	for name, file := range map[string][]byte{
		"k3s and RKE2, compressed":  zipped(named{"etcd-snapshot-server-1-1744272483", db}),
		"Gardener, gzip":            gzipped(db),
		"Gardener, zlib":            through(db, func(w io.Writer) io.WriteCloser { return zlib.NewWriter(w) }),
		"talos-backup, zstd":        zstded(db),
		"talos-backup, age":         k.encrypted(db),
		"talos-backup, zstd in age": k.encrypted(zstded(db)),
		"tar":                       tarred(named{"s.db", db}),
		"tar.gz, beside others":     gzipped(tarred(notes, named{"backup/s.db", db}, named{"backup/pki/ca.crt", []byte("-----BEGIN")})),
		"zip, beside others":        zipped(notes, named{"__MACOSX/._s.db", []byte("\x00\x05\x16\x07")}, named{"s.db", db}),
		"tar in zstd in age, as text": through(k.encrypted(zstded(tarred(named{"s.db", db}))),
			func(w io.Writer) io.WriteCloser { return armor.NewWriter(w) }),
		"gzip in two parts, as from cat": append(gzipped(db[:1000]), gzipped(db[1000:])...),
		"a running member's db":          gzipped(append(bytes.Clone(db[:len(db)-32]), make([]byte, 16<<20)...)),
	} {
		t.Run(name, func(t *testing.T) {
			packed, err := foreign.IsPacked(bytes.NewReader(file))
			if !packed || err != nil {
				t.Errorf("packed: %v, error %v", packed, err)
			}
			got, err := unpack(file, k.ids)
			expect.NoError(t, err)
			if len(got) < len(db) {
				t.Errorf("got %d bytes, want at least %d", len(got), len(db))
			}
			if !bytes.HasPrefix(got, db[:len(db)-32]) {
				t.Error("the unpacked bytes do not begin with the db")
			}
		})
	}
	for name, file := range map[string][]byte{"a snapshot": db, "nothing": nil, "text": notes.content} {
		if packed, err := foreign.IsPacked(bytes.NewReader(file)); packed || err != nil {
			t.Errorf("%s is packed: %v, error %v", name, packed, err)
		}
	}
}

// saysPages returns a db whose first page has this number of pages.
func saysPages(db []byte, pages uint64) []byte {
	db = bytes.Clone(db)
	meta := db[16:] // after the page header; see dbfile
	binary.LittleEndian.PutUint64(meta[40:], pages)
	sum := fnv.New64a()
	must.Get(sum.Write(meta[:56]))
	binary.LittleEndian.PutUint64(meta[56:], sum.Sum64())
	return db
}

// Files without a snapshot are refused, and the error names their type.
func TestWhatCannotBeUnpacked(t *testing.T) {
	db, k := newDB(t), newKeys(t)
	half := func(file []byte) []byte { return file[:len(file)/2] }
	flipped := func(file []byte) []byte {
		file = bytes.Clone(file)
		file[len(file)/2] ^= 1
		return file
	}
	locked := zipped(named{"s.db", db})
	locked[6] |= 1 // the flag for encryption in the header of the file
	locked[bytes.LastIndex(locked, []byte("PK\x01\x02"))+8] |= 1

	for name, test := range map[string]struct {
		file []byte
		ids  *seal.Identities
		kind error // nil: the file may be valid
		text string
		hint string
	}{
		"half a zip":        {half(zipped(named{"s.db", db})), nil, fail.ErrVerification, "unpack zip: damaged or cut off: ", ""},
		"half a gzip":       {half(gzipped(db)), nil, fail.ErrVerification, "unpack gzip: damaged or cut off: unexpected EOF", ""},
		"half a zstd":       {half(zstded(db)), nil, fail.ErrVerification, "unpack zstd: damaged or cut off: ", ""},
		"half an age":       {half(k.encrypted(db)), k.ids, fail.ErrVerification, "unpack age: damaged or cut off: ", ""},
		"half a tar":        {half(tarred(named{"s.db", db})), nil, fail.ErrVerification, "unpack tar: damaged or cut off: ", ""},
		"a bit of a zip":    {flipped(zipped(named{"s.db", db})), nil, fail.ErrVerification, "unpack zip: damaged or cut off: ", ""},
		"a bit of a gzip":   {flipped(gzipped(db)), nil, fail.ErrVerification, "unpack gzip: damaged or cut off: ", ""},
		"a bit of a zstd":   {flipped(zstded(db)), nil, fail.ErrVerification, "unpack zstd: damaged or cut off: ", ""},
		"a bit of an age":   {flipped(k.encrypted(db)), k.ids, fail.ErrVerification, "unpack age: damaged or cut off: ", ""},
		"a bit of a tar.gz": {flipped(gzipped(tarred(named{"s.db", db}))), nil, fail.ErrVerification, "unpack gzip: damaged or cut off: ", ""},
		"nothing in it":     {gzipped(nil), nil, fail.ErrVerification, "unpack gzip: the file is empty", ""},
		"nothing in a zip": {zipped(named{"etcd-snapshot-1", nil}), nil, fail.ErrVerification,
			"unpack zip: etcd-snapshot-1: the file is empty", ""},
		"a page of a proxy": {gzipped([]byte("<html><title>504</title>")), nil, fail.ErrVerification,
			"unpack gzip: an HTML page, not an etcd db", ""},
		"other files": {tarred(named{"a", []byte("a")}, named{"b", []byte("b")}), nil, fail.ErrVerification,
			"none of the 2 files in the archive is an etcd db", ""},
		"two dbs": {zipped(named{"1.db", db}, named{"2.db", db}), nil, fail.ErrVerification,
			"the archive contains several etcd dbs: 1.db and 2.db", "unzip -p FILE 2.db"},
		"xz":            {[]byte("\xfd7zXZ\x00\x00\x04"), nil, fail.ErrVerification, "xz data", "xz -d <FILE"},
		"gpg":           {[]byte("\x8c\x0d\x04\x09\x03\x02"), nil, fail.ErrVerification, "gpg data", "gpg -d <FILE"},
		"bzip2 in gzip": {gzipped([]byte("BZh91AY&SY")), nil, fail.ErrVerification, "bzip2 data", "gzip -d <FILE | bzip2 -d"},
		"gzip in a tar": {tarred(named{"a b.gz", gzipped(db)}, named{"ca.crt", []byte("a")}), nil, fail.ErrVerification,
			"packed files: a b.gz", "tar -xOf - -- 'a b.gz' <FILE"},
		"a db without end": {zstded(append(bytes.Clone(db), make([]byte, 128<<20)...)), nil, fail.ErrVerification,
			"exceeds the 1 MiB declared in its db header", ""},
		"a db too large": {gzipped(saysPages(db, 1<<25)), nil, fail.ErrVerification,
			"the db is too large to unpack: 128 GiB (limit: 64 GiB)", "unpack the file with the tool"},
		"packed many times": {
			gzipped(gzipped(gzipped(gzipped(gzipped(db))))), nil, fail.ErrVerification, "application/x-gzip, not an etcd db", "",
		},
		"no identity":         {k.encrypted(db), nil, seal.ErrNoIdentity, "unpack age: ", "--identity FILE"},
		"another identity":    {k.encrypted(db), newKeys(t).ids, seal.ErrNoIdentity, "unpack age: ", "--identity FILE"},
		"a zip with password": {locked, nil, zip.ErrAlgorithm, "s.db is encrypted: ", "unpack the file with the tool that packed it"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := unpack(test.file, test.ids)
			expect.ErrorIs(t, err, test.kind)
			expect.Contains(t, err, test.text)
			expect.Contains(t, fail.Hint(err), test.hint)
			if len(got) > 65<<20 {
				t.Errorf("%d bytes were written", len(got))
			}
		})
	}
}

var errBroken = errors.New("broken")

type broken struct{}

func (broken) ReadAt([]byte, int64) (int, error) { return 0, errBroken }
func (broken) Write([]byte) (int, error)         { return 0, errBroken }

// I/O errors, a full disk and an interrupt do not mean that the file is damaged.
func TestOtherErrorsAreNotDamage(t *testing.T) {
	file := gzipped(newDB(t))
	gaveUp, cancel := context.WithCancel(t.Context())
	cancel()
	for name, test := range map[string]struct {
		err, want error
	}{
		"a disk that cannot be read": {foreign.Unpack(t.Context(), broken{}, 1000, nil, io.Discard), errBroken},
		"a disk that is full":        {foreign.Unpack(t.Context(), bytes.NewReader(file), int64(len(file)), nil, broken{}), errBroken},
		"a caller who gives up":      {foreign.Unpack(gaveUp, bytes.NewReader(file), int64(len(file)), nil, io.Discard), context.Canceled},
	} {
		if !errors.Is(test.err, test.want) || errors.Is(test.err, fail.ErrVerification) {
			t.Errorf("%s: error %v", name, test.err)
		}
	}
}

func TestMemoryOfUnpackingIsBounded(t *testing.T) {
	db := newDB(t)
	db = append(db[:len(db)-32], make([]byte, 60<<20)...)
	for name, file := range map[string][]byte{
		"zip":    zipped(named{"s.db", db}),
		"gzip":   gzipped(db),
		"zstd":   zstded(db),
		"tar.gz": gzipped(tarred(named{"s.db", db})),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		must.Do(foreign.Unpack(t.Context(), bytes.NewReader(file), int64(len(file)), nil, io.Discard))
		runtime.ReadMemStats(&after)
		if got := after.TotalAlloc - before.TotalAlloc; got > 24<<20 {
			t.Errorf("%s: %d MiB for %d MiB", name, got>>20, len(db)>>20)
		}
	}
}

// An archive of a data directory has writes that its db lacks.
func TestMemberDir(t *testing.T) {
	db, log := named{"m1/member/snap/db", newDB(t)}, named{"m1/member/wal/0000000000000000-0000000000000000.wal", []byte("entries")}
	for _, test := range []struct {
		name, want string
		file       []byte
	}{
		{"a tar", "m1/member", gzipped(tarred(db, log))},
		{"a zip", "m1/member", zipped(log, db)},
		{"only the db", "", tarred(db)},
		{"no archive", "", gzipped(db.content)},
	} {
		if dir, err := foreign.MemberDir(t.Context(), bytes.NewReader(test.file), int64(len(test.file)), nil); err != nil || dir != test.want {
			t.Errorf("%s: %q, %v", test.name, dir, err)
		}
	}
}
