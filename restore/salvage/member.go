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

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/filelock"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Member is what the data directory of a member contains.
type Member struct {
	Dir           string
	datadir.Owner           // zero if the beginning of each WAL file is lost
	Name          string    // "" if no db of the cluster names it
	Written       time.Time // when the last file of the log was written, by the file system

	Applied  Position // last entry that is in the db
	Revision int64    // of the db; the log can have later ones
	DBErr    error    // why the db cannot be used as it is; nil: it was checked

	Last      Position // last entry of the log
	Committed uint64   // index up to which the member knew entries to be committed
	LogErr    error    // damage of the log; all other entries were read

	Damage []Damage // of all its files

	files  datadir.Files
	lock   *os.File
	log    *log
	dbs    []*dbFile // snap/db first, then the *.snap.db files
	forked bool      // its log contradicts the newest one
}

// Err returns why etcd must not be started with the directory, or nil.
func (m *Member) Err() error { return firstFatal(m.Damage) }

// openMember locks a data directory, and reads its log. Damage is not an error.
func openMember(dir, walDir string) (*Member, error) {
	files := filesIn(dir)
	files.WAL = cmp.Or(walDir, files.WAL)
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return nil, fail.WithHint(fail.Usagef("%s is a file, not an etcd data directory", dir),
			"specify the directory that contains member/ (unpack an archive first); if you have only a db file, place it at "+
				"DIR/member/snap/db")
	}
	m := &Member{Dir: dir, files: files, dbs: []*dbFile{openDBFile(files.DB)}, log: new(log)}
	if m.dbs[0].err == nil {
		// etcd takes this lock when it starts. Other errors are of file systems without locks.
		var err error
		if m.lock, err = filelock.Share(files.DB); errors.Is(err, unix.EWOULDBLOCK) {
			m.close()
			return nil, fail.WithHint(fail.Unsafef("%s is in use by a running etcd", dir),
				"stop that etcd first; if it must keep running, save its data with: etcdha snapshot save --emergency FILE")
		}
	}
	m.log = readLog(files.WAL, 0)
	m.Owner, m.Written, m.LogErr = m.log.owner, m.log.written, m.log.err()
	m.Last, m.Committed, m.Damage = m.log.last, m.log.commit, m.log.damage
	m.openSnapDir(filepath.Dir(files.DB))
	if err := m.checkAccess(files); err != nil {
		m.close()
		return nil, err
	}
	return m, nil
}

// checkAccess keeps a wrong path and a wrong user from looking like damage.
func (m *Member) checkAccess(files datadir.Files) error {
	dbErr := m.dbs[0].err
	for _, err := range []error{dbErr, m.LogErr} {
		if errors.Is(err, fs.ErrPermission) {
			denied, _ := errors.AsType[*fs.PathError](err)
			return fail.WithHint(denied, "run it as root")
		}
	}
	if len(m.dbs) == 1 && !exists(files.DB) && len(m.log.files) == 0 {
		return fail.WithHint(fail.Usagef("%s is not an etcd data directory: it has no db, and there is no raft log in %s", m.Dir,
			files.WAL),
			"specify the directory that contains member/, such as /var/lib/etcd")
	}
	return nil
}

func (m *Member) openSnapDir(dir string) {
	names, _ := os.ReadDir(dir) // the db has the same error
	for _, entry := range slices.Backward(names) {
		name := filepath.Join(dir, entry.Name())
		if strings.HasSuffix(name, ".snap.db") {
			m.dbs = append(m.dbs, openDBFile(name))
		}
		if strings.HasSuffix(name, ".snap") {
			if err := checkSnapFile(name); err != nil {
				m.Damage = append(m.Damage, Damage{File: name, Err: err, Etcd: saysBadSnap})
			}
		}
	}
}

func (m *Member) close() {
	m.log.close()
	_ = m.lock.Close() // all were only read, and can be nil
	for _, db := range m.dbs {
		_ = db.file.Close()
	}
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// filesIn returns the files of a data directory, or of the directory "member" in it, which may have been moved.
func filesIn(dir string) datadir.Files {
	moved := datadir.Files{DB: filepath.Join(dir, "snap", "db"), WAL: filepath.Join(dir, "wal")}
	if !exists(filepath.Join(dir, "member")) && (exists(moved.WAL) || exists(moved.DB)) {
		return moved
	}
	return datadir.In(dir)
}

// describeDB notes the state and the damage of the db with which etcd would start.
func (m *Member) describeDB() {
	db := m.dbs[0]
	for _, sent := range m.dbs[1:] { // etcd was killed before it had replaced its db
		isBehind := len(db.trees) == 0 || db.trees[0].RaftIndex < m.log.snapshot
		if db.err == nil && isBehind && filepath.Base(sent.name) == fmt.Sprintf("%016x.snap.db", m.log.snapshot) {
			db = sent
		}
	}
	d := Damage{File: db.name, Err: db.err, Fatal: true}
	if len(db.trees) > 0 {
		t := db.trees[0]
		if t.alone.diverged > 0 || t.RaftIndex > m.Last.Index && m.LogErr == nil {
			m.Damage = append(m.Damage, Damage{File: db.name, Err: errors.New("the db contains writes that are missing from the WAL")})
		}
		m.Applied, m.Revision = t.applied(), t.alone.revision
		if d.Err == nil {
			d.Err = t.err()
		}
	}
	m.DBErr = d.Err
	if m.DBErr == nil && m.Applied.Index > m.Last.Index {
		m.Last = m.Applied
	}
	m.Committed = max(m.Committed, min(m.Applied.Index, m.Last.Index))
	corrupt, _ := errors.AsType[*dbfile.CorruptError](db.err)
	_, openErr := dbfile.Open(db, db.Size())
	switch isBehind := m.Applied.Index < m.log.snapshot && m.log.snapshot <= m.log.commit; {
	case openErr != nil && db.Size() > 0:
		d.Etcd = saysInvalidDB
	case openErr == nil && corrupt != nil && !corrupt.Record:
		d.Etcd = saysBadPages
	case isBehind:
		d.Etcd = saysNoSnapshot
		d.Err = cmp.Or(d.Err, fmt.Errorf("the db is out of date: it has applied the raft log only up to entry %d, "+
			"but the member has a raft snapshot at entry %d", m.Applied.Index, m.log.snapshot))
	}
	if d.Err != nil {
		m.Damage = slices.Insert(m.Damage, 0, d)
	}
}
