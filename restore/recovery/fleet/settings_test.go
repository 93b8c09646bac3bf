package fleet

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/status"
)

func TestOnlyTheHostsOfTheDefaultFileGetItsSettings(t *testing.T) {
	loseData := func(n *node) { n.Etcd.Data = nil }
	beEmpty := func(n *node) { n.Etcd.Data.Empty = true }
	beNew := func(n *node) { n.Etcd = recovery.Etcd{} }
	beOther := func(n *node) {
		n.Etcd.Data.Cluster, n.Etcd.Data.Members = 8, []dbfile.Member{{ID: 9, Name: n.Name, PeerURLs: n.Etcd.PeerURLs}}
		n.EtcdCAs = []string{"other"}
	}
	const member, elsewhere = "//192.0.2.1:2379", "//192.0.2.9:2379"
	allLost := map[int]func(*node){0: loseData, 1: loseData, 2: loseData}
	all := []string{"cp1", "cp2", "cp3"}

	for name, c := range map[string]struct {
		endpoint string
		changes  map[int]func(*node) // by the index of the node
		ca       string              // of the file; the hosts have "own"
		stored   uint64              // the cluster id of the newest backup
		want     []string
	}{
		"the file names one member":          {endpoint: member, want: all},
		"the file names another cluster":     {endpoint: elsewhere},
		"another cluster with the same CA":   {endpoint: elsewhere, ca: "own"},
		"an address is now of another one":   {endpoint: member, changes: map[int]func(*node){2: beOther}, want: all[:2]},
		"the named member has lost its data": {endpoint: member, changes: map[int]func(*node){0: loseData}, want: all},
		"another cluster has lost its data":  {endpoint: elsewhere, changes: allLost},
		"lost data behind a load balancer":   {endpoint: elsewhere, ca: "own", changes: allLost, want: all},
		"a copied file with only loopback":   {stored: 7, want: all},
		"a copied file of another cluster":   {stored: 8},
		"a copied file, and empty clusters":  {changes: map[int]func(*node){0: beEmpty, 1: beEmpty, 2: loseData}, want: all},
		"lost data with another CA":          {ca: "other", changes: allLost},
		"new hosts":                          {endpoint: elsewhere, changes: map[int]func(*node){0: beNew, 1: beNew, 2: beNew}, want: all},
		"a new host beside another cluster":  {endpoint: elsewhere, changes: map[int]func(*node){0: beNew}},
	} {
		s := newSite(t)
		s.Configured = &recovery.Configured{File: "config.yaml", Endpoints: strings.Fields(c.endpoint), EtcdCAs: strings.Fields(c.ca)}
		s.ReadHere = func(context.Context) *recovery.Backup { return &recovery.Backup{Cluster: c.stored} }
		s.StoresAreImplied, s.Settings.Login = true, new(remote.Login)
		for i, n := range s.nodes {
			n.EtcdCAs = []string{"own"}
			if change := c.changes[i]; change != nil {
				change(n)
			}
		}

		expect.NoError(t, s.connect("192.0.2.1", "192.0.2.2", "192.0.2.3"))
		v := s.observe()

		for i, n := range s.nodes {
			isOwn := slices.Contains(c.want, n.Name)
			expect.Equal(t, name+": "+n.Name+" has read the stores once", len(s.ran(n, "+store")) == 1, isOwn)
			expect.Equal(t, name+": "+n.Name+" has the login", len(s.ran(n, "+login")) > 0, isOwn)
			if !isOwn {
				expect.Contains(t, v.Hosts[i].BackupErr, "pass --config config.yaml")
			}
		}
	}
}

func TestStoreFromAFlagIsSentWithoutTheConfiguredLogin(t *testing.T) {
	s := newSite(t)
	s.Configured, s.Settings.Login = new(recovery.Configured), new(remote.Login)
	expect.NoError(t, s.connect("192.0.2.1"))
	s.observe()
	expect.Equal(t, "secrets", s.ran(s.nodes[0], "+"), []string{"etcdha recover look +store"})
}

func TestASalvageGetsAllStores(t *testing.T) {
	s, cp2 := afterPowerCut(t)
	s.Settings.Backups.Stores = []remote.Store{{URL: "A"}, {URL: "B"}}
	expect.NoError(t, s.connect("192.0.2.1"))
	s.observe()
	expect.Equal(t, "salvages", len(s.ran(cp2, "/workspace/copies/2 +storeA +storeB")), 1)
}

// Each host has its own directory. That of cp1 was lost, and now has a backup of the empty cluster.
func TestBackupThatAnotherHostSuspectsIsSkipped(t *testing.T) {
	for isUnjudged, want := range map[bool]string{true: "old", false: "new"} { // with the old backups, somebody has accepted it
		s := newSite(t)
		empty, good := twoBackups()[0], twoBackups()[1]
		empty.Lineage, empty.IsUnjudged, good.Suspicious = "empty", isUnjudged, []status.Backup{{Lineage: "empty"}}
		s.nodes[0].backups, s.nodes[2].backups = []*recovery.Backup{empty}, []*recovery.Backup{good}
		expect.NoError(t, s.connect("192.0.2.1"))
		v := s.observe()
		expect.Equal(t, "backup", v.Backup.ID, want)
		expect.Equal(t, "the other one is named", len(v.PassedOver()) == 1, isUnjudged)
	}
}

func TestARetiredHostGetsNoSecrets(t *testing.T) {
	s := newSite(t)
	s.Settings.Login = new(remote.Login)

	cp1, cp2, cp3 := s.nodes[0], s.nodes[1], s.nodes[2]
	all := cp1.Etcd.Data.Members
	cp1.Etcd.Data.Members, cp2.Etcd.Data.Members = all[:2], all[:2]
	cp1.Hints = all
	cp2.MemberRecord = &host.MemberRecord{Members: all[:2], Removed: all[2:]}
	cp3.Etcd = recovery.Etcd{}

	expect.NoError(t, s.connect("192.0.2.1"))
	expect.Equal(t, "the hosts in view", len(s.observe().Hosts), 3)
	for _, secret := range []string{"+store", "+login"} {
		expect.Equal(t, "cp2 has "+secret, len(s.ran(cp2, secret)) > 0, true)
		expect.Equal(t, "cp3 has "+secret, len(s.ran(cp3, secret)) > 0, false)
	}
}
