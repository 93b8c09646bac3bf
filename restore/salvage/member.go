package salvage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/filelock"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Member describes the contents of a member's data directory.
type Member struct {
	Dir           string
	datadir.Owner           // the member and cluster ids; zero if no WAL file has a readable header
	Name          string    // empty if no db of the cluster contains the member's name
	Written       time.Time // modification time of the last WAL file

	Applied  Position // last raft entry that was applied to the db
	Revision int64    // the db's revision; the log may contain later writes
	DBErr    error    // why the db cannot be used without repair; nil if it passed all checks

	Last      Position // last entry of the log
	Committed uint64   // index up to which the member knew entries to be committed
	LogErr    error    // damage in the log, or nil; the undamaged entries were still read

	Damage []Damage // the damage in all of the member's files

	files  datadir.Files
	lock   *os.File
	log    *log
	dbs    []*dbFile // snap/db first, then the *.snap.db files
	forked bool      // the member's log contradicts the newest log
}

// Err returns why etcd must not be started with the directory, or nil.
func (m *Member) Err() error { return firstFatal(m.Damage) }

// openMember locks a data directory, and reads its log. Damage is not an error.
func openMember(dir, walDir string) (*Member, error) {
	files := filesIn(dir)
	files.WAL = cmp.Or(walDir, files.WAL)
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return nil, fail.WithHint(fail.Usagef("%s is a file, not an etcd data directory", dir),
			"specify the directory that contains member/ (unpack an archive first); if you have only a db file, place it at DIR/member/snap/db")
	}

	m := &Member{Dir: dir, files: files, dbs: []*dbFile{openDBFile(files.DB)}, log: new(log)}
	if m.dbs[0].err == nil {
		// etcd holds this lock while it runs. Ignore errors other than EWOULDBLOCK, which come from file systems without locks.
		var err error
		m.lock, err = filelock.Share(files.DB)
		if errors.Is(err, unix.EWOULDBLOCK) {
			m.close()
			return nil, fail.WithHint(fail.Unsafef("%s is in use by a running etcd", dir),
				"stop that etcd first; if it must keep running, save its data with: %s", advice.Command("etcdha snapshot save --emergency FILE"))
		}
	}

	m.log = readLog(files.WAL, 0)
	m.Owner = m.log.owner
	m.Written = m.log.written
	m.LogErr = m.log.err()
	m.Last = m.log.last
	m.Committed = m.log.commit
	m.Damage = m.log.damage

	m.openSnapDir(filepath.Dir(files.DB))
	if err := m.checkAccess(files); err != nil {
		m.close()
		return nil, err
	}
	return m, nil
}

// checkAccess returns an error for a wrong path or missing permissions, so that these mistakes are not reported as damage.
func (m *Member) checkAccess(files datadir.Files) error {
	dbErr := m.dbs[0].err
	for _, err := range []error{dbErr, m.LogErr} {
		if errors.Is(err, fs.ErrPermission) {
			denied, _ := errors.AsType[*fs.PathError](err)
			return fail.WithHint(denied, "run it as root")
		}
	}

	if len(m.dbs) == 1 && !fileutil.Exist(files.DB) && len(m.log.files) == 0 {
		return fail.WithHint(fail.Usagef("%s is not an etcd data directory: it has no db, and there is no raft log in %s", m.Dir,
			files.WAL),
			"specify the directory that contains member/, such as /var/lib/etcd")
	}
	return nil
}

func (m *Member) openSnapDir(dir string) {
	names, _ := os.ReadDir(dir) // any error was already recorded when the db was opened
	for _, entry := range slices.Backward(names) {
		name := filepath.Join(dir, entry.Name())
		if strings.HasSuffix(name, ".snap.db") {
			m.dbs = append(m.dbs, openDBFile(name))
		}
		if strings.HasSuffix(name, ".snap") {
			if err := checkSnapFile(name); err != nil {
				m.Damage = append(m.Damage, Damage{File: name, Err: err, Etcd: msgBadSnap})
			}
		}
	}
}

func (m *Member) close() {
	m.log.close()

	// Ignore the errors: the files were only read, and may be nil.
	_ = m.lock.Close()
	for _, db := range m.dbs {
		_ = db.file.Close()
	}
}

// filesIn returns the paths of the db and the WAL. dir is either a data directory or its "member" subdirectory, which
// may have been moved elsewhere.
func filesIn(dir string) datadir.Files {
	moved := datadir.Files{DB: filepath.Join(dir, "snap", "db"), WAL: filepath.Join(dir, "wal")}
	if !fileutil.Exist(filepath.Join(dir, "member")) && (fileutil.Exist(moved.WAL) || fileutil.Exist(moved.DB)) {
		return moved
	}
	return datadir.In(dir)
}

// describeDB records in m the state and the damage of the db that etcd would start with.
func (m *Member) describeDB() {
	// The leader may have sent this member a new db. If etcd was killed before installing that db, it uses the new db at
	// its next start.
	db := m.dbs[0]
	for _, sent := range m.dbs[1:] {
		isBehind := len(db.trees) == 0 || db.trees[0].RaftIndex < m.log.snapshot
		if db.err == nil && isBehind && filepath.Base(sent.name) == fmt.Sprintf("%016x.snap.db", m.log.snapshot) {
			db = sent
		}
	}

	d := Damage{File: db.name, Err: db.err, Fatal: true}
	if len(db.trees) > 0 {
		t := db.trees[0]
		if t.ownCheck.diverged > 0 || t.RaftIndex > m.Last.Index && m.LogErr == nil {
			m.Damage = append(m.Damage, Damage{File: db.name, Err: errors.New("the db contains writes that are missing from the WAL")})
		}
		m.Applied = t.applied()
		m.Revision = t.ownCheck.revision
		if d.Err == nil {
			d.Err = t.err()
		}
	}

	m.DBErr = d.Err
	if m.DBErr == nil && m.Applied.Index > m.Last.Index {
		m.Last = m.Applied
	}
	m.Committed = max(m.Committed, min(m.Applied.Index, m.Last.Index))

	// Predict the message with which etcd would fail.
	corrupt, _ := errors.AsType[*dbfile.CorruptError](db.err)
	_, openErr := dbfile.Open(db, db.Size())
	switch isBehind := m.Applied.Index < m.log.snapshot && m.log.snapshot <= m.log.commit; {
	case openErr != nil && db.Size() > 0:
		d.Etcd = msgInvalidDB
	case openErr == nil && corrupt != nil && !corrupt.Record:
		d.Etcd = msgBadPages
	case isBehind:
		d.Etcd = msgNoSnapshot
		d.Err = cmp.Or(d.Err, fmt.Errorf(
			"the db is out of date: it has applied the raft log only up to entry %d, but the member has a raft snapshot at entry %d",
			m.Applied.Index, m.log.snapshot))
	}

	if d.Err != nil {
		m.Damage = slices.Insert(m.Damage, 0, d)
	}
}
