package replay

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	bolt "go.etcd.io/bbolt"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/file"
	"github.com/etcdha/etcdha/storage/seal"
)

// A lineage is a member, with its backups and its change log in a store.
type lineage struct {
	*member
	dir      string
	store    *flakyStore
	catalog  *snapshot.Catalog
	backups  []*snapshot.Backup
	end      changelog.Header
	warnings bytes.Buffer
}

// A flakyStore is unavailable for the objects whose key contains a text.
type flakyStore struct {
	storage.Store
	unavailable string
}

func (s *flakyStore) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	if s.unavailable != "" && strings.Contains(key, s.unavailable) {
		return nil, storage.ErrUnavailable
	}
	return s.Store.Open(ctx, key)
}

const lineageName = "7-2"

var plain = seal.Options{Compression: seal.None, AllowsPlain: true}

// toLostKey encrypts to a key that the catalog does not have.
func toLostKey() seal.Options {
	o := seal.Options{Compression: seal.None, Recipients: new(seal.Recipients)}
	must.Do(o.Recipients.Add(must.Get(age.GenerateX25519Identity()).Recipient().String()))
	return o
}

// newLineage returns a member at revision 2, and an empty store.
func newLineage(t *testing.T) *lineage {
	l := &lineage{member: newMember(t), dir: t.TempDir()}
	l.store = &flakyStore{Store: must.Get(file.Open(t.Context(), &url.URL{Scheme: "file", Path: l.dir}, false))}
	l.catalog = &snapshot.Catalog{Store: l.store, Cluster: "c", Log: slog.New(slog.NewTextHandler(&l.warnings, nil))}
	return l
}

// usualLineage has backups of the revisions 2 and 4, and a segment for each revision from 3 to 6.
func usualLineage(t *testing.T) *lineage {
	l := newLineage(t)
	l.backUp(plain)
	l.capture(l.put("3"), l.put("4"))
	l.backUp(plain)
	l.capture(l.put("5"), l.put("6"))
	return l
}

func (l *lineage) backUp(o seal.Options) {
	revision, dir := l.KV.Rev(), l.t.TempDir()
	l.Apply(1, uint64(revision))
	path := filepath.Join(dir, "snapshot.db")
	must.Do(os.WriteFile(path, l.Snapshot(), 0o600))

	saved, err := snapshot.Save(l.t.Context(), snapshot.SaveOptions{
		Member:   snapshot.Gone(path, 7, 1, "m1", must.Get(l.file().Inspect(l.t.Context()))),
		Catalogs: []*snapshot.Catalog{l.catalog}, Lineage: lineageName, Seal: o, SpoolDir: dir,
		Now: func() time.Time { return second(int(revision)) }, Random: rand.Reader, Log: slog.New(slog.DiscardHandler),
	})
	expect.NoError(l.t, err)
	l.backups = append(l.backups, saved.Stores[0].Backup)
}

func (l *lineage) capture(log ...*changelog.Segment) {
	for _, s := range log {
		must.Do(logOf(l.catalog, lineageName).Append(l.t.Context(), l.end, s, plain, nil))
		l.end = s.Header
	}
}

func (l *lineage) history() *History { return must.Get(Of(l.t.Context(), l.catalog, l.backups...)) }

func (l *lineage) segmentFile(number int) string {
	return filepath.Join(l.dir, "c", lineageName, changelog.Dir, fmt.Sprintf("%012d", number))
}

func (l *lineage) backupFile(i int) string {
	return must.Get(filepath.Glob(filepath.Join(l.dir, "c", lineageName, "*", l.backups[i].ID, l.backups[i].Stored.Name)))[0]
}

func flipLastByte(name string) {
	data := must.Get(os.ReadFile(name))
	data[len(data)-1]++
	must.Do(os.Remove(name)) // the file may be read-only
	must.Do(os.WriteFile(name, data, 0o600))
}

// build builds a moment, and checks that a result has the member's records up to the moment.
func (l *lineage) build(m *Moment) (State, error) {
	t := l.t
	t.Helper()
	path := filepath.Join(t.TempDir(), "db")
	state, err := m.Build(t.Context(), path)
	if err != nil {
		return state, err
	}

	data := must.Get(os.ReadFile(path))
	built := must.Get(dbfile.Open(bytes.NewReader(data), int64(len(data))))
	expect.Equal(t, "records", pairs(t, built), pairs(t, l.file())[:m.Revision-1]) // each revision from 2 on has one record
	expect.Equal(t, "revision", state.Revision, m.Revision)
	return state, nil
}

// standbyAt returns a standby at a revision, after a change of its state.
func (l *lineage) standbyAt(revision int64, change func(*State)) *Standby {
	dataDir := l.t.TempDir()
	dir := standbyIn(dataDir)
	must.Do(os.Mkdir(string(dir), 0o700))
	state := must.Get(l.history().At(revision).Build(l.t.Context(), dir.db()))
	change(&state)

	db := must.Get(bolt.Open(dir.db(), 0o600, &bolt.Options{NoSync: true, NoGrowSync: true}))
	must.Do(db.Update(func(tx *bolt.Tx) error { return putState(tx, state) }))
	must.Do(db.Close())
	return must.Get(FindStandby(l.t.Context(), dataDir))
}

func TestEachRevisionIsBuiltFromTheBackupBeforeIt(t *testing.T) {
	l := usualLineage(t)
	for revision, base := range map[int64]int64{2: 2, 3: 2, 4: 4, 5: 4, 6: 4} {
		state, err := l.build(l.history().At(revision))

		expect.NoError(t, err)
		expect.Equal(t, fmt.Sprint("base of revision ", revision), state.Base, base)
	}
}

func TestAReplaySkipsTheLogBeforeItsBackup(t *testing.T) {
	l := usualLineage(t)
	expect.NoError(t, os.Remove(l.segmentFile(1)))

	_, err := l.build(l.history().At(6))

	expect.NoError(t, err)
}

func TestAnUnusableBackupIsReplacedByAnOlderOne(t *testing.T) {
	const warning = "a backup is damaged"
	for _, test := range []struct {
		name     string
		newest   seal.Options
		damaged  []int
		err      error
		warnings int
	}{
		{"damaged", plain, []int{1}, nil, 1},
		{"encrypted to a lost key", toLostKey(), nil, nil, 0},
		{"both are damaged", plain, []int{0, 1}, fail.ErrVerification, 1},
		{"the error is that of the newest", toLostKey(), []int{0}, seal.ErrNoIdentity, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			l := newLineage(t)
			l.backUp(plain)
			l.capture(l.put("3"))
			l.backUp(test.newest)
			l.capture(l.put("4"))
			for _, i := range test.damaged {
				flipLastByte(l.backupFile(i))
			}
			m := l.history().At(4)

			_, err := l.build(m)

			expect.ErrorIs(t, err, test.err)
			expect.Equal(t, "warnings", strings.Count(l.warnings.String(), warning), test.warnings)
			if err == nil {
				expect.Equal(t, "backup", m.Backup.ID, l.backups[0].ID)
			}
		})
	}
}

func TestABackupThatIsUnavailableIsNotReplaced(t *testing.T) {
	l := usualLineage(t)
	l.store.unavailable = l.backups[1].ID

	_, err := l.build(l.history().At(6))

	expect.ErrorIs(t, err, storage.ErrUnavailable)
}

func TestAnEncryptedBackupNeedsItsIdentity(t *testing.T) {
	l := newLineage(t)
	key, keyFile := must.Get(age.GenerateX25519Identity()), filepath.Join(t.TempDir(), "key")
	expect.NoError(t, os.WriteFile(keyFile, []byte(key.String()), 0o600))
	o := toLostKey()
	expect.NoError(t, o.Recipients.Add(key.Recipient().String()))
	l.backUp(o)
	l.capture(l.put("3"))

	_, err := l.build(l.history().At(3))
	expect.ErrorIs(t, err, seal.ErrNoIdentity)
	expect.Contains(t, fail.Hint(err), "give an identity: the private key of")

	l.catalog.Identities = new(seal.Identities)
	expect.NoError(t, l.catalog.Identities.AddFile(keyFile, nil))
	_, err = l.build(l.history().At(3))
	expect.NoError(t, err)
}

func TestABuildIntoAMissingDirectoryFails(t *testing.T) {
	_, err := usualLineage(t).history().At(6).Build(t.Context(), filepath.Join(t.TempDir(), "missing", "db"))

	expect.ErrorIs(t, err, os.ErrNotExist)
}

func TestDamageInTheLogNamesTheNewestVerifiableMoment(t *testing.T) {
	for name, damage := range map[string]func(string){"changed": flipLastByte, "removed": func(name string) { must.Do(os.Remove(name)) }} {
		t.Run(name, func(t *testing.T) {
			l := usualLineage(t)
			m := l.history().At(6)
			damage(l.segmentFile(4))

			_, err := l.build(m)

			expect.ErrorIs(t, err, fail.ErrVerification)
			expect.Equal(t, "hint", fail.Hint(err).Text, "the newest verifiable moment is --rev 5")
		})
	}
}

// hashedLineage has a backup of revision 2, and hourly HashKVs of the revisions 3 to 7. They are wrong from the given revision on.
func hashedLineage(t *testing.T, firstWrong int64) *lineage {
	l := newLineage(t)
	l.backUp(plain)
	for hour := range 5 {
		s := l.withHash(l.put("value"))
		s.Since, s.Until = second(3600*hour), second(3600*hour)
		if s.Last >= firstWrong {
			s.HashKV.Hash++
		}
		l.capture(s)
	}
	return l
}

func TestARestoreComparesTheLastHashesAndAProofComparesAll(t *testing.T) {
	l := hashedLineage(t, 100)

	restored, err := l.build(l.history().At(7))
	expect.NoError(t, err)
	proven, err := l.build(must.Get(l.history().Proofs(t.Context()))[0])
	expect.NoError(t, err)

	expect.Equal(t, "hashes of a restore", restored.Hashes, 2)
	expect.Equal(t, "hashes of a proof", proven.Hashes, 5)
}

func TestAMismatchNamesTheLastRevisionThatMatches(t *testing.T) {
	l := hashedLineage(t, 5)
	m := l.history().At(7)

	_, err := l.build(m)
	expect.ErrorIs(t, err, fail.ErrVerification)
	expect.Contains(t, fail.Hint(err), "--skip-hash-check", "--rev 4")

	m = l.history().At(7)
	m.Lenient = true
	state, err := l.build(m)
	expect.NoError(t, err)
	expect.Contains(t, state.Mismatch, "HashKV at revision 7")
	expect.Equal(t, "hashes of a lenient restore", state.Hashes, 0)
}

func TestAProofWithAMismatchIsNotRepeated(t *testing.T) {
	l := hashedLineage(t, 3)
	m := must.Get(l.history().Proofs(t.Context()))[0]
	segments := 0
	m.Progress = func(done, total int64) {
		if done < total {
			segments++
		}
	}

	_, err := l.build(m)

	expect.ErrorIs(t, err, fail.ErrVerification)
	expect.Equal(t, "replayed segments", segments, 1)
}

func TestProgressEndsAtTheTotal(t *testing.T) {
	l := usualLineage(t)
	for _, revision := range []int64{3, 4, 6} {
		var last [2]int64
		m := l.history().At(revision)
		m.Progress = func(done, total int64) {
			if total == 0 {
				t.Errorf("revision %d: progress is reported, but there is nothing to replay", revision)
			}
			last = [2]int64{done, total}
		}

		_, err := l.build(m)

		expect.NoError(t, err)
		total := m.span.Bytes(revisionOf(m.Backup), revision)
		expect.Equal(t, fmt.Sprint("last report for revision ", revision), last, [2]int64{total, total})
	}
}

func TestAStandbyIsUsedOnlyIfItLeadsToTheMoment(t *testing.T) {
	const mark = "standby" // a build from the standby keeps its etcd version
	l := usualLineage(t)
	marked := func(s *State) { s.Version = mark }
	movedOn := l.standbyAt(6, marked)
	movedOn.Revision = 5
	damaged := l.standbyAt(5, marked)
	expect.NoError(t, os.Truncate(damaged.dir.db(), 100))

	for _, test := range []struct {
		name          string
		standby       *Standby
		isUsed, warns bool
	}{
		{"before the moment", l.standbyAt(4, marked), true, false},
		{"at the moment", l.standbyAt(5, marked), true, false},
		{"after the moment", l.standbyAt(6, marked), false, false},
		{"from another backup", l.standbyAt(3, marked), false, false},
		{"with a mismatch", l.standbyAt(5, func(s *State) { s.Version, s.Mismatch = mark, "HashKV differs" }), false, false},
		{"moved on since it was found", movedOn, false, true},
		{"damaged", damaged, false, true},
	} {
		l.warnings.Reset()
		m := l.history().At(5)
		m.Standby = test.standby

		state, err := l.build(m)

		expect.NoError(t, err)
		expect.Equal(t, test.name+": is used", state.Version == mark, test.isUsed)
		expect.Equal(t, test.name+": warns", strings.Contains(l.warnings.String(), "the standby cannot be used"), test.warns)
	}
}

// The backup would fail in the same way.
func TestAnOutageOrACancellationDoesNotDiscardTheStandby(t *testing.T) {
	l := usualLineage(t)
	m := l.history().At(6)
	m.Standby = l.standbyAt(5, func(*State) {})
	canceled, cancel := context.WithCancel(t.Context())
	cancel()

	_, err := m.Build(canceled, filepath.Join(t.TempDir(), "db"))
	expect.ErrorIs(t, err, context.Canceled)

	l.store.unavailable = "/" + changelog.Dir + "/"
	_, err = l.build(m)
	expect.ErrorIs(t, err, storage.ErrUnavailable)

	expect.Equal(t, "warnings", l.warnings.String(), "")
}
