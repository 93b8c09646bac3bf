package recovery

import (
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// stateWith returns cluster 7 with three members and Kubernetes, at revision 600, after some changes.
func stateWith(changes ...func(*State)) *State {
	s := &State{Cluster: 7, Member: 1, Members: members(1, 2, 3), Revision: 600, UID: "ours", InstalledAt: installed}
	for _, change := range changes {
		change(s)
	}
	return s
}

func withCluster(id uint64) func(*State) { return func(s *State) { s.Cluster = id } }

func withRevision(revision int64) func(*State) { return func(s *State) { s.Revision = revision } }

func withMembers(numbers ...int) func(*State) {
	return func(s *State) { s.Members = members(numbers...) }
}

func seenBy(member uint64) func(*State) { return func(s *State) { s.Member = member } }

// reinstalled gives a cluster another Kubernetes, which is some months younger. The backup of world is one month younger.
func reinstalled(months int) func(*State) {
	return func(s *State) { s.UID, s.InstalledAt = "other", installed.AddDate(0, months, 0) }
}

func withoutUID(s *State) { s.UID = "" }

func lacksSystem(s *State) { s.UID, s.LacksSystem = "", true }

func deletedSystem(s *State) { s.UID, s.LacksSystem, s.DeletedSystem = "", true, true }

func TestStatesOfOneHistory(t *testing.T) {
	ours, plain := stateWith(), stateWith(withoutUID)
	for _, c := range []struct {
		name string
		a, b *State
		want bool
	}{
		{"another revision", ours, stateWith(withRevision(9)), true},
		{"another cluster id", ours, stateWith(withCluster(8)), false},
		{"the same id, and all members were replaced", ours, stateWith(withMembers(4, 5)), true},
		{"a lost WAL, and a shared member", ours, stateWith(withCluster(0), withMembers(3, 4)), true},
		{"a lost WAL, and other members", ours, stateWith(withCluster(0), withMembers(4, 5)), false},
		{"a lost WAL, and no members", ours, stateWith(withCluster(0), withMembers()), true},
		{"one is empty", ours, stateWith(func(s *State) { s.Empty = true }), false},
		{"another Kubernetes", ours, stateWith(reinstalled(3)), false},
		{"kube-system is unreadable", ours, plain, true},
		{"kube-system is missing", ours, stateWith(lacksSystem), false},
		{"kube-system is missing in both", stateWith(lacksSystem), stateWith(lacksSystem), true},
		{"kube-system was deleted", ours, stateWith(deletedSystem), true},
		{"kube-system is missing after a restore", ours, stateWith(lacksSystem, withRevision(RestoredRevision)), true},
		{"one member, with the same Kubernetes", ours, stateWith(withMembers(1)), true},
		{"one member, without Kubernetes", plain, stateWith(withoutUID, withMembers(1)), false},
		{"one member in both", stateWith(withoutUID, withMembers(1)), stateWith(withoutUID, withMembers(1)), true},
		{"one member after a restore", plain, stateWith(withoutUID, withMembers(1), withRevision(RestoredRevision)), true},
		{"two members, without Kubernetes", plain, stateWith(withoutUID, withMembers(1, 2)), true},
	} {
		expect.Equal(t, c.name, c.a.sameHistory(c.b), c.want)
		expect.Equal(t, c.name+", reversed", c.b.sameHistory(c.a), c.want)
	}
}

func TestOriginalClusterOutranksItsSuccessor(t *testing.T) {
	for name, worse := range map[string]*State{
		"a younger Kubernetes":                   stateWith(reinstalled(3), withRevision(900)),
		"a cluster without kube-system":          stateWith(lacksSystem, withRevision(900)),
		"a lower revision":                       stateWith(withCluster(8), withRevision(599)),
		"a lower revision, and no UID to relate": stateWith(withCluster(8), withoutUID, withRevision(599)),
	} {
		expect.Equal(t, "outranks "+name, stateWith().outranks(worse), true)
		expect.Equal(t, "is outranked by "+name, worse.outranks(stateWith()), false)
	}
}

func TestHalfOfTheVotersIsNotAMajority(t *testing.T) {
	for voters := 1; voters <= 7; voters++ {
		s := &State{Members: []dbfile.Member{{IsLearner: true}}}
		for i := range voters {
			s.Members = append(s.Members, member(i+1))
		}

		for up := range voters + 1 {
			isUp := func(m dbfile.Member) bool { return m.ID <= uint64(up) }
			if got, want := s.isMajority(isUp), up > voters-up; got != want {
				t.Errorf("%d of %d voters and a learner: got %t, want %t", up, voters, got, want)
			}
		}
	}
}

// The backup is of cluster 7, at revision 500 and raft index 500.
func TestDataIsComparedWithTheBackup(t *testing.T) {
	data := func(index uint64, changes ...func(*State)) Data {
		return Data{State: *stateWith(changes...), Last: salvage.Position{Term: 2, Index: index}}
	}
	pending, damaged := data(600, withRevision(490)), data(400, withRevision(400))
	pending.Pending = 10
	damaged.Damage = "page 7"

	for _, c := range []struct {
		name                string
		data                Data
		beganAfter, isOlder bool
	}{
		{"newer", data(600), false, false},
		{"the same", data(500, withRevision(500)), false, false},
		{"a shorter raft log", data(499, withRevision(500)), false, true},
		{"a lower revision", data(600, withRevision(499)), false, true},
		{"its raft log has the missing revisions", pending, false, false},
		{"damage hides how far it reaches", damaged, false, false},
		{"installed after the backup", data(600, func(s *State) { s.InstalledAt = installed.AddDate(0, 2, 0) }), true, true},
		{"another, older Kubernetes", data(600, reinstalled(-1)), true, true},
		{"kube-system is missing", data(600, lacksSystem), true, true},
		{"no UID, and newer", data(600, withoutUID), false, false},
		{"no UID, and the same revision", data(500, withoutUID, withRevision(500)), false, false},
		{"no UID, and a lower revision", data(600, withoutUID, withRevision(499)), true, true},
		{"restored to an earlier moment", data(9, withCluster(8), withRevision(400)), false, false},
		{"the same, with no UID", data(9, withCluster(8), withoutUID, withRevision(400)), false, false},
	} {
		b := world("whole, whole, whole").Backup
		expect.Equal(t, c.name+": began after the backup", c.data.beganAfter(b), c.beganAfter)
		expect.Equal(t, c.name+": is older than the backup", c.data.isOlderThan(b), c.isOlder)
	}

	damaged.UID = ""
	expect.Equal(t, "damaged, with no UID: is older than the backup", damaged.isOlderThan(world("whole").Backup), false)

	restored := &Backup{Cluster: 8, Started: installed, Revision: 600 + RestoredRevision}
	expect.Equal(t, "from before a restore: is older than the backup", new(data(600)).isOlderThan(restored), true)
}

func TestOnlyIntactDataInItsPlaceIsSound(t *testing.T) {
	expect.Equal(t, "intact", new(Data).isSound(), true)
	for name, d := range map[string]Data{"damaged": {Damage: "page 7"}, "displaced": {Displaced: true}} {
		expect.Equal(t, name, d.isSound(), false)
	}
}

func TestBetterDataDirectory(t *testing.T) {
	data := func(index uint64, damage string, changes ...func(*State)) *Data {
		return &Data{State: *stateWith(changes...), Last: salvage.Position{Term: 2, Index: index}, Damage: damage}
	}
	for _, c := range []struct {
		name          string
		better, worse *Data
	}{
		{"the original cluster, even if damaged", data(1, "page 7"), data(9, "", reinstalled(3))},
		{"sound data", data(1, ""), data(9, "page 7")},
		{"a list of members", data(1, "page 7"), data(9, "page 7", withMembers())},
		{"the longer raft log", data(9, ""), data(1, "")},
	} {
		expect.Equal(t, c.name, c.better.isBetterThan(c.worse), true)
		expect.Equal(t, c.name+", reversed", c.worse.isBetterThan(c.better), false)
	}
}

func TestMembersOfSeparateRaftGroups(t *testing.T) {
	alone := stateWith(withMembers(1))
	for _, c := range []struct {
		name string
		a, b *State
		want bool
	}{
		{"two members of one group", stateWith(), stateWith(seenBy(2)), false},
		{"a sole voter and itself", alone, alone, false},
		{"two sole voters with one id", alone, stateWith(withMembers(1)), true},
		{"a sole voter, before and after a join", alone, stateWith(), false},
		{"a sole voter, after and before a join", stateWith(), alone, false},
		{"a member that the other does not list", stateWith(), stateWith(seenBy(4)), true},
		{"a member with an unknown id", stateWith(), stateWith(seenBy(0)), false},
		{"a member that does not list itself", stateWith(seenBy(4)), stateWith(seenBy(4)), false},
	} {
		expect.Equal(t, c.name, c.a.isApartFrom(c.b), c.want)
	}
}
