package fleet

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/salvage"
)

const inspectLine = "etcdha recover inspect "

var (
	sound   = remote.Result{Stdout: `{"keys": 42}`}
	damaged = remote.Result{Failure: &remote.Failure{Message: "wrong digest", Code: 10}}
	outage  = remote.Result{Failure: &remote.Failure{Message: "store is down", Code: 12}}
)

// twoBackups returns a new backup with changes up to revision 60, and an old one.
func twoBackups() []*recovery.Backup {
	return []*recovery.Backup{
		{ID: "new", Cluster: 7, Opens: true, Started: noon, Revision: 50, Log: recovery.Log{Revision: 60}},
		{ID: "old", Cluster: 7, Opens: true, Started: noon.Add(-time.Hour), Revision: 20, Log: recovery.Log{Revision: 20}},
	}
}

func TestOnlyADamagedBackupIsSkipped(t *testing.T) {
	for name, c := range map[string]struct {
		withLog, alone remote.Result
		id, err        string
	}{
		"sound":          {sound, sound, "new", "<nil>"},
		"damaged backup": {damaged, damaged, "old", "<nil>"},
		"damaged log":    {damaged, sound, "new", "wrong digest"},
		"outage":         {outage, outage, "new", "store is down"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			cp1 := s.nodes[0]
			cp1.Etcd.Data, cp1.backups = nil, twoBackups()
			cp1.answers = map[string]remote.Result{
				inspectLine + "new --rev 60":    c.withLog,
				inspectLine + "new --spool-dir": c.alone,
				inspectLine + "old":             sound,
			}
			expect.NoError(t, s.connect("192.0.2.1"))
			b := s.observe().Backup
			expect.Equal(t, "backup", b.ID, c.id)
			expect.Equal(t, "error", fmt.Sprint(b.ContentErr), c.err)
			expect.Equal(t, "has content", b.Content != nil && b.Content.Keys == 42, c.alone != outage)
			expect.Equal(t, "warned", strings.Contains(s.warnings.String(), "skipping a damaged backup"), c.id == "old")
		})
	}
}

// All disks are lost, and each host has its own directory of backups.
func TestABackupLeadsToAHostWithANewerOne(t *testing.T) {
	s := newSite(t)
	content, err := json.Marshal(s.nodes[0].Etcd.Data.State)
	expect.NoError(t, err)
	for _, n := range s.nodes {
		n.Etcd.Data, n.answers = nil, map[string]remote.Result{inspectLine: {Stdout: string(content)}}
	}
	s.nodes[0].backups, s.nodes[2].backups = twoBackups()[1:], twoBackups()
	expect.NoError(t, s.connect("192.0.2.1"))
	s.observe()
	expect.Equal(t, "backup", s.observe().BackupArgs(), []string{"new", "--rev", "60"})
	expect.Equal(t, "uses of the store", s.ran(s.nodes[2], "+store"),
		[]string{"etcdha recover look +store", inspectLine + "new --rev 60 --spool-dir=/workspace-spool +store"})
}

func TestSoundDataNeedNoDownload(t *testing.T) {
	s := newSite(t)
	cp1 := s.nodes[0]
	cp1.backups, cp1.answers = twoBackups(), map[string]remote.Result{inspectLine: sound}
	expect.NoError(t, s.connect("192.0.2.1"))
	s.observe()
	expect.Equal(t, "downloads", s.ran(cp1, inspectLine), nil)
	s.Thorough = true
	s.observe()
	expect.Equal(t, "downloads on request", len(s.ran(cp1, inspectLine)), 1)
}

// The restore has created the data directory since the spool was made.
func TestOldSpoolAboveTheDataDirectoryIsRemoved(t *testing.T) {
	s := newSite(t)
	s.nodes[0].Workspace = "/srv/etcd/.work"
	expect.NoError(t, s.connect("192.0.2.1"))
	expect.Equal(t, "commands", s.ran(s.nodes[0], "-spool"), []string{"rm -rf -- /srv/etcd/.work-spool /srv/.work-spool /.work-spool"})
}

// afterPowerCut returns a site with damaged data on all hosts. cp2 has the longest log.
func afterPowerCut(t *testing.T) (s *site, cp2 *node) {
	s = newSite(t)
	for _, n := range s.nodes {
		n.Etcd.Data.Damage = "torn page"
	}
	s.nodes[1].Etcd.Data.Last = salvage.Position{Term: 2, Index: 120}
	return s, s.nodes[1]
}

func TestCopiesOfAllHostsAreSalvagedOnce(t *testing.T) {
	s, cp2 := afterPowerCut(t)
	cp2.answers = map[string]remote.Result{
		"etcdha restore salvage": {Stdout: `{"verdict": "complete", "unverified": 7, "snapshot": {"certainRevision": 104}}`},
		inspectLine:              sound,
	}

	expect.NoError(t, s.connect("192.0.2.1"))
	s.observe()
	v := s.observe()

	expect.Contains(t, v.Diagnosis(), "a salvage recovers every acknowledged write from cp2, cp1, cp3. 7 values could not be compared")
	expect.Equal(t, "revision", v.Salvage.Revision, 104)
	expect.Equal(t, "keys", v.Salvage.Content.Keys, 42)
	expect.Equal(t, "commands", s.ran(cp2, "/workspace"), []string{
		"rm -rf -- /workspace-spool",
		"empty /workspace",
		"etcdha restore salvage --write-out=json --out=/workspace/salvaged.db --spool-dir=/workspace" +
			" /workspace/copies/0 /workspace/copies/1 /workspace/copies/2 +store",
		inspectLine + "/workspace/salvaged.db",
		"empty /workspace/copies",
	})

	s.with(func() {
		for i, name := range []string{"cp2", "cp1", "cp3"} {
			expect.Equal(t, "copy", cp2.files[fmt.Sprintf("/workspace/copies/%d/member/snap/db", i)], "db of "+name)
		}
	})
}

func TestASalvageDownloadsTheBackupAgainOnlyOnASmallDisk(t *testing.T) {
	for free, wantCached := range map[int64]int{100 << 30: 2, 2 << 30: 1} {
		s, cp2 := afterPowerCut(t)
		cp2.backups = twoBackups()
		cp2.Free = free
		cp2.answers = map[string]remote.Result{"etcdha restore salvage": {Stdout: `{"verdict": "complete"}`}, inspectLine: sound}

		expect.NoError(t, s.connect("192.0.2.1"))
		s.observe()

		expect.Equal(t, "salvages", len(s.ran(cp2, "restore salvage")), 1)
		expect.Equal(t, "times that the cache was made or emptied", len(s.ran(cp2, "empty /workspace-spool")), 2)
		s.with(func() { expect.Equal(t, "commands that share one download", len(cp2.cached), wantCached) })
	}
}

func TestNothingIsSalvagedFromIncompleteCopies(t *testing.T) {
	s, cp2 := afterPowerCut(t)
	cp2.isFull = true
	expect.NoError(t, s.connect("192.0.2.1"))
	expect.Contains(t, s.observe().Salvage.Err, "copy the data of cp2: no space left")
	expect.Equal(t, "salvages", s.ran(cp2, "salvage"), nil)
}

// Each host has its own directory, and the clock of one was a year ahead.
func TestAWrongDateDoesNotWinAmongHosts(t *testing.T) {
	for _, lineage := range []string{"", "another"} {
		s := newSite(t)
		old := twoBackups()[1]
		old.Started, old.Misdated, old.Lineage = noon.AddDate(1, 0, 0), true, lineage
		s.nodes[0].backups, s.nodes[2].backups = []*recovery.Backup{old}, twoBackups()
		expect.NoError(t, s.connect("192.0.2.1"))
		expect.Equal(t, "backup", s.observe().Backup.ID, "new")
	}
}

func TestAnImpliedStoreOfAnotherClusterIsNotUsed(t *testing.T) {
	s := newSite(t)
	cp1 := s.nodes[0]
	cp1.backups, cp1.answers = twoBackups()[:1], map[string]remote.Result{inspectLine: sound}
	cp1.backups[0].Cluster = 8
	expect.NoError(t, s.connect("192.0.2.1"))
	expect.Contains(t, s.observe().CheckStore(), "two clusters")
	s.StoresAreImplied = true
	v := s.observe()
	expect.Equal(t, "backup", v.Backup, nil)
	expect.Contains(t, v.Hosts[0].BackupErr, "two clusters")
	expect.Contains(t, v.Diagnosis(), "the data is intact on 3 of 3 members")
}

func TestTheSoundCopyIsRestored(t *testing.T) {
	s := newSite(t)
	s.Settings.Backups.Stores = []remote.Store{{URL: "A"}, {URL: "B"}, {URL: "C"}}
	cp1, line := s.nodes[0], inspectLine+"old --spool-dir=/workspace-spool +store"
	cp1.Etcd.Data, cp1.backups = nil, twoBackups()[1:]
	cp1.backups[0].Copies, cp1.backups[0].Failed = []recovery.Store{{Index: 1}}, []int{2}
	cp1.answers = map[string]remote.Result{line + "A": damaged, line + "B": sound}
	expect.NoError(t, s.connect("192.0.2.1"))
	commands := func(*recovery.Host) []remote.Command { return []remote.Command{{Args: []string{"step"}}} }
	_, err := s.Run(t.Context(), &recovery.Step{Kind: recovery.Restore, Commands: commands}, s.observe().Hosts[0], time.Minute)
	expect.NoError(t, err)
	expect.Equal(t, "steps", s.ran(cp1, "step"), []string{"step +storeB +storeA"})
}

func TestARollbackKeepsTheNewestRecipients(t *testing.T) {
	s := newSite(t)
	backupFor := func(key string) []*recovery.Backup {
		return []*recovery.Backup{{ID: key, Cluster: 7, Installation: &recovery.Installation{Recipients: []string{key}}}}
	}
	s.nodes[0].backups = backupFor("new")
	expect.NoError(t, s.connect("192.0.2.1"))
	s.observe()
	s.with(func() { s.nodes[0].backups = backupFor("old") })
	s.GoBack(&recovery.Rollback{At: "old"})
	b := s.observe().Backup
	expect.Equal(t, "backup and recipients", append([]string{b.ID}, b.Installation.Recipients...), []string{"old", "new"})
}
