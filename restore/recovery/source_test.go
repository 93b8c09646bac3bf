package recovery

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A change alters what the hosts of a world report, or what the user has asked for.
type change = func(*View)

func worldWith(hosts string, changes ...change) *View {
	v := world(hosts)
	for _, change := range changes {
		change(v)
	}
	return v
}

// replacing names the cluster of a host in --replace. As in all changes, m1 is host 0.
func replacing(i int) change {
	return func(v *View) { v.Replace = append(v.Replace, v.Hosts[i].state().Fingerprint()) }
}

// holding gives a host intact data with a state.
func holding(i int, changes ...func(*State)) change {
	return func(v *View) {
		d := &Data{State: *stateWith(seenBy(uint64(i + 1)))}
		for _, change := range changes {
			change(&d.State)
		}
		d.Last.Term, d.Last.Index = 2, uint64(d.Revision)
		v.Hosts[i].Etcd.Data, v.Hosts[i].Etcd.Serving = d, nil
	}
}

// servingAlone makes a host serve a cluster in which it is the only member.
func servingAlone(i int, changes ...func(*State)) change {
	return func(v *View) {
		holding(i, append([]func(*State){withMembers(i + 1)}, changes...)...)(v)
		v.Hosts[i].Etcd.Serving = new(v.Hosts[i].Etcd.Data.State)
	}
}

func busy(i int) change {
	return func(v *View) { v.Hosts[i].Etcd.Serving, v.Hosts[i].Etcd.Data.Busy = nil, true }
}

func loggedUpTo(revision int64) change { return func(v *View) { v.Backup.Log.Revision = revision } }

func pending(entries int64) change { return on(0, func(h *Host) { h.Etcd.Data.Pending = entries }) }

func fromFile(v *View) { v.Backup.IsFile = true }

func noStore(v *View) { v.loseStore() }

func empty(s *State) { s.Empty = true }

// describeSource returns the mode of a source and its hosts.
func describeSource(s source) string {
	modes := map[mode]string{
		modeLost: "lost", modeBusy: "busy", modeRestore: "restore", modeSalvage: "salvage", modeStart: "start", modeServing: "serving",
	}
	return strings.TrimSpace(modes[s.mode] + " " + names(s.hosts))
}

// --replace allows a restore over a cluster, but is not a reason for one.
func TestReplaceDoesNotRestoreOverACurrentCluster(t *testing.T) {
	for hosts, want := range map[string]string{
		"whole":                           "",
		"whole, whole, whole":             "",
		"whole off, whole off, whole off": "start etcd m1 m2 m3",
	} {
		expect.Equal(t, "steps for "+hosts, steps(worldWith(hosts, replacing(0)).plan()), want)
	}
}

// The backup has revision 500, and a whole member 600.
func TestSourceOfARecovery(t *testing.T) {
	other := withCluster(8)
	plainBackup := func(v *View) { v.Backup.Content.UID = "" }
	emptyBackup := func(v *View) { v.Backup.Content.Empty = true }
	withoutFiles := func(h *Host) { h.Etcd.Data = nil }
	servingLess := func(v *View) { v.Hosts[0].Etcd.Serving.Revision = 400 }
	for name, c := range map[string]struct {
		view *View
		want string
	}{
		"a quorum serves":             {world("whole, whole, empty"), "serving m1, m2"},
		"a majority has data":         {world("whole off, empty, whole off"), "start m1, m3"},
		"a minority has data":         {world("whole off, empty, empty"), "salvage m1"},
		"half of the voters has data": {world("whole off, empty"), "salvage m1"},
		"all data is old":             {world("behind off, behind off, empty"), "restore"},
		"no data and no store":        {worldWith("empty", noStore), "lost"},
		"the newest data comes first": {world("behind off, whole damaged off, whole off"), "start m3, m1"},
		"an etcd is busy":             {worldWith("whole off, whole off, whole", busy(2)), "busy m3"},
		"a busy etcd with a higher revision": {
			worldWith("empty, empty", servingAlone(0), holding(1, other, withRevision(900)), busy(1)), "serving m1"},

		"the log ends at the data":        {worldWith("whole off", loggedUpTo(600)), "start m1"},
		"the log is ahead of the data":    {worldWith("whole off", loggedUpTo(601)), "salvage m1"},
		"the raft log has the difference": {worldWith("whole off", loggedUpTo(601), pending(1)), "start m1"},
		"the log is of another cluster":   {worldWith("whole off", loggedUpTo(601), holding(0, other, withMembers(1))), "start m1"},

		"the original is stopped, and its successor serves": {
			worldWith("whole off, whole off, empty", noStore, servingAlone(2, reinstalled(3))), "start m1, m2"},
		"the original serves, and its successor is stopped": {
			worldWith("whole, whole, empty", noStore, holding(2, reinstalled(3), withRevision(900))), "serving m1, m2"},
		"the original serves from deleted files": {
			worldWith("whole, empty", noStore, servingAlone(0), holding(1, reinstalled(3)), on(0, withoutFiles)),
			"serving m1"},
		"both are stopped, and the successor is listed first": {
			worldWith("empty, whole off, whole off", noStore, holding(0, reinstalled(3))), "start m2, m3"},
		"a stopped member has more than is served": {worldWith("whole, whole, empty", holding(2, withRevision(700)),
			func(v *View) { v.Hosts[2].Etcd.Data.Last.Term++ }), "serving m1, m2"},
		"two clusters serve": {worldWith("empty, empty", servingAlone(0), servingAlone(1, other, withRevision(700))), "serving m2"},
		"the same, reversed": {worldWith("empty, empty", servingAlone(0, other, withRevision(700)), servingAlone(1)), "serving m1"},
		"a quorum with an emptied member": {
			worldWith("whole, whole, whole off", servingAlone(1, reinstalled(3), empty), on(2, withoutFiles)), "salvage m1"},
		"a cluster that began after the backup": {world("founded used"), "restore"},
		"a member serves less than its files suggest": {
			worldWith("empty", plainBackup, servingAlone(0, withoutUID), servingLess), "restore"},

		"an empty cluster":                   {worldWith("empty", servingAlone(0, empty)), "restore"},
		"an empty cluster without a store":   {worldWith("empty", noStore, servingAlone(0, empty)), "lost"},
		"an empty cluster, as in its backup": {worldWith("empty", emptyBackup, servingAlone(0, empty)), "serving m1"},
		"a file, and no --replace":           {worldWith("whole", fromFile), "serving m1"},
		"a file replaces the cluster":        {worldWith("whole", fromFile, replacing(0)), "restore"},
		"--replace without a store":          {worldWith("whole", noStore, replacing(0)), "serving m1"},
		"--replace for data that began afterward": {
			worldWith("empty", plainBackup, servingAlone(0, withoutUID, withRevision(400)), withLongRaftLog, replacing(0)), "restore"},
		"--replace for the better of two clusters": {
			worldWith("empty, empty", servingAlone(0), servingAlone(1, other, withRevision(700)), replacing(1)), "serving m1"},
		"--replace beside an empty cluster": {
			worldWith("empty, empty", servingAlone(0), servingAlone(1, other, empty), replacing(0)), "serving m1"},
	} {
		expect.Equal(t, name, describeSource(c.view.source()), c.want)
	}
}

// withLongRaftLog stops m1, whose raft log may hold as many revisions as the backup.
func withLongRaftLog(v *View) {
	e := &v.Hosts[0].Etcd
	e.Serving, e.Data.Pending, e.Data.Last.Index = nil, 200, 600
}

func TestSalvageIsUsedUnlessTheBackupIsBetter(t *testing.T) {
	for name, c := range map[string]struct {
		salvage Salvage
		isStale bool
		want    string
	}{
		"it reaches the backup":     {Salvage{Revision: 500}, false, "salvage m1"},
		"it ends before the backup": {Salvage{Revision: 499}, false, "restore m1"},
		"the data is beyond repair": {Salvage{Err: fail.ErrVerification}, false, "restore m1"},
		"the disk was full":         {Salvage{Err: errors.New("no room")}, false, "salvage m1"},
		"it was of other data":      {Salvage{Revision: 499}, true, "salvage m1"},
	} {
		v := world("whole off, empty, empty")
		v.Salvage = &c.salvage
		if !c.isStale {
			v.Salvage.From = v.Hosts[:1]
		}
		expect.Equal(t, name, describeSource(v.source()), c.want)
	}

	v := world("whole off")
	v.Salvage = &Salvage{From: v.Hosts, Err: fail.ErrVerification}
	expect.Equal(t, "it is no longer needed", describeSource(v.source()), "start m1")
}

// naiveSource decides from the words of newHost alone. All etcds are off.
func naiveSource(disks []string, hasBackup bool) mode {
	intact, worthReading := 0, 0
	for _, disk := range disks {
		if disk == "whole" || disk == "behind" {
			intact++
		}
		if disk == "whole" || disk == "whole damaged" {
			worthReading++
		}
		if disk == "behind" && !hasBackup {
			worthReading++
		}
	}

	switch {
	case worthReading == 0 && hasBackup:
		return modeRestore
	case worthReading == 0:
		return modeLost
	case intact > len(disks)/2:
		return modeStart
	}
	return modeSalvage
}

// Neither the order of the hosts nor --replace changes which data is used.
func TestSourceAgreesWithNaiveCount(t *testing.T) {
	kinds := []string{"whole", "whole damaged", "behind", "empty", "founded", "bare"}
	for seed := range uint64(rounds.Of(20_000, 500)) {
		random := rand.New(rand.NewPCG(seed, 0))
		disks := make([]string, 1+random.IntN(5))
		for i := range disks {
			disks[i] = kinds[random.IntN(len(kinds))]
		}

		v := world(strings.Join(disks, " off, ") + " off")
		random.Shuffle(len(v.Hosts), func(i, j int) { v.Hosts[i], v.Hosts[j] = v.Hosts[j], v.Hosts[i] })
		if random.IntN(3) == 0 {
			v.loseStore()
		}
		if random.IntN(2) == 0 {
			v.Replace = []string{stateWith().Fingerprint()}
		}

		expect.Equal(t, fmt.Sprintf("mode for %q, seed %d", disks, seed), v.source().mode, naiveSource(disks, v.Backup != nil))
	}
}

func TestQuorumCountsMembersWithoutALogin(t *testing.T) {
	v := world("whole off, whole, whole")
	for i, m := range members(2, 3) {
		v.Unreachable = append(v.Unreachable, &Unreachable{Addresses: addressesOf(m), link: Link{HasData: true, Cluster: 7 + uint64(i)}})
	}
	expect.Equal(t, "with one of them", v.canFormQuorum(stateWith(), v.Hosts[:1]), true)
	expect.Equal(t, "with one that is in another cluster", v.canFormQuorum(stateWith(withMembers(1, 3)), v.Hosts[:1]), false)
	expect.Equal(t, "without any login", v.canFormQuorum(stateWith(withMembers(2)), nil), false)
}

func TestMissingAttributesOfMembersAreFilledIn(t *testing.T) {
	peer, client := member(1).PeerURLs, member(1).ClientURLs
	other := []string{"https://10.0.0.1:4001"}
	for name, c := range map[string]struct {
		stored, want dbfile.Member
		hints        []dbfile.Member
	}{
		"its name":        {dbfile.Member{ClientURLs: other}, dbfile.Member{Name: "m1", ClientURLs: other}, members(2, 1)},
		"its client URLs": {dbfile.Member{Name: "old"}, dbfile.Member{Name: "old", ClientURLs: client}, members(2, 1)},
		"the host's name": {dbfile.Member{}, dbfile.Member{Name: "cp1"}, nil},
		"a learner":       {dbfile.Member{IsLearner: true}, dbfile.Member{IsLearner: true}, nil},
	} {
		v := &View{Hosts: []*Host{{Name: "CP1", Addresses: addressesOf(member(1)), Hints: c.hints}}}
		c.stored.PeerURLs, c.want.PeerURLs = peer, peer
		absent := dbfile.Member{PeerURLs: member(9).PeerURLs}

		got := v.withAttributes(State{Members: []dbfile.Member{c.stored, absent}})

		expect.Equal(t, name, got.Members, []dbfile.Member{c.want, absent})
	}
}

func TestKubeadmSettingsComeFromTheBackupOnlyIfTheHostsCannotReadThem(t *testing.T) {
	for _, c := range []struct {
		isUnread   bool
		keys, want string
	}{{true, "keys.yaml", "of the backup"}, {true, "", "of the host"}, {false, "keys.yaml", "of the host"}} {
		v := world("whole off")
		v.Hosts[0].Etcd.Data.KubeadmServers, v.Hosts[0].Etcd.Data.KubeadmUnread = []string{"of the host"}, c.isUnread
		v.Backup.Content.KubeadmServers, v.Backup.Content.KubeadmKeys = []string{"of the backup"}, c.keys

		expect.Equal(t, fmt.Sprintf("servers with %+v", c), v.source().state.KubeadmServers, []string{c.want})
	}
}

func TestRestoreNamesItsData(t *testing.T) {
	for want, v := range map[string]*View{
		"what is left on m1":            world("whole off, empty"),
		"backup":                        worldWith("empty", fromFile),
		"backup backup":                 world("empty"),
		"backup backup and its changes": worldWith("empty", loggedUpTo(501)),
	} {
		expect.Equal(t, "name", v.observed().sourceName(new(v.source())), want)
	}
}
