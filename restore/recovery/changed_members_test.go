package recovery

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

func members(numbers ...int) (all []dbfile.Member) {
	for _, i := range numbers {
		all = append(all, member(i))
	}
	return all
}

// replacedWorld has a backup of m1 to m3. Then m4 has replaced m3, whose node was reset, and all data were lost.
func replacedWorld() *View {
	v := world("empty, empty, empty off, empty off")
	v.Backup.Files = true
	v.Backup.Content.Members = members(1, 2, 3)
	v.Backup.Content.APIServers = map[string]bool{"10.0.0.1": true, "10.0.0.2": true, "10.0.0.3": true}

	record := &host.MemberRecord{
		Cluster: 7, Revision: 510, At: v.Backup.Started.Add(time.Minute), Members: members(1, 2, 4), Removed: members(3),
	}
	for _, h := range v.Hosts {
		h.Hints = members(1, 2, 3)
		h.MemberRecord = record
		h.Kubeadm.Kubelet = true
	}

	reset := v.Hosts[2]
	reset.Etcd, reset.APIServer, reset.Kubeadm = Etcd{DataDir: "/var/lib/etcd"}, APIServer{}, Kubeadm{Program: true}
	return v
}

// backUpAgain makes the backup newer than the record.
func (v *View) backUpAgain(numbers ...int) {
	b := v.Backup
	b.Started = b.Started.Add(time.Hour)
	b.Revision, b.Log.Revision, b.Content.Revision = 520, 520, 520
	b.Content.Members = members(numbers...)
	b.Content.Removed = 1
}

func (v *View) forgetRecords() {
	for _, h := range v.Hosts {
		h.MemberRecord = nil
	}
}

// giveM3 gives m3 the etcd that newHost makes of some words.
func (v *View) giveM3(words string) *Host {
	before := v.Backup.Content.State
	before.Members = members(1, 2, 3)
	v.Hosts[2].Etcd = newHost(member(3), before, strings.Fields(words)).Etcd
	return v.Hosts[2]
}

func hostsWith(p *Plan, kinds ...Kind) string {
	var all []string
	for _, step := range p.Steps {
		if slices.Contains(kinds, step.Kind) {
			all = append(all, strings.Split(names(step.On), ", ")...)
		}
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), " ")
}

func TestARecoveryHasTheMembersFromBeforeTheLoss(t *testing.T) {
	const present, earlier = "m1 m2 m4", "m1 m2 m3"
	for name, c := range map[string]struct {
		change func(*View)
		want   string
	}{
		"no backup after the change":     {func(*View) {}, present},
		"a backup after the change":      {func(v *View) { v.backUpAgain(1, 2, 4) }, present},
		"a change log beyond the record": {func(v *View) { v.Backup.Log.Revision, v.Backup.Content.Revision = 550, 550 }, present},
		"a file without a time":          {func(v *View) { v.Backup.IsFile, v.Backup.Started = true, installed }, present},
		"an old list in --hosts":         {func(v *View) { v.giveM3("empty off").Named = true }, present},
		"the removed host has returned":  {func(v *View) { v.giveM3("empty").MemberRecord = nil }, present},
		"the user wants it back":         {func(v *View) { v.giveM3("empty").Named = true }, "m1 m2 m3 m4"},
		"the removed host is off": {func(v *View) {
			v.giveM3("empty off")
			v.loseLogin(2, Blocked)
		}, present},
		"only the removed host has data": {func(v *View) { v.giveM3("whole").MemberRecord.Revision = 610 }, present},
		"only the removed host has a record": {func(v *View) {
			v.Hosts[0].MemberRecord, v.Hosts[1].MemberRecord, v.Hosts[3].MemberRecord = nil, nil, nil
		}, present},
		"the unit of a package is left": {func(v *View) {
			v.backUpAgain(1, 2, 4)
			v.giveM3("empty off")
		}, present},
		"the same, without records": {func(v *View) {
			v.backUpAgain(1, 2, 4)
			v.forgetRecords()
			v.giveM3("empty off").Etcd.OldData = []string{"member.1"}
		}, present},
		"a removal by etcdctl": {func(v *View) {
			v.backUpAgain(1, 2, 4)
			v.forgetRecords()
			v.giveM3("behind")
		}, present},
		"a learner that etcdctl has promoted": {func(v *View) {
			v.Hosts[0].MemberRecord.Members[2].IsLearner = true
			v.Hosts[3].Named = true
		}, present},
		"a removal by etcdctl before an earlier recovery": {func(v *View) {
			v.giveM3("behind off")
			v.backUpAgain(1, 2, 4)
			v.forgetRecords()
			const restored = 2 * RestoredRevision
			v.Backup.Revision, v.Backup.Log.Revision, v.Backup.Content.Revision = restored, restored, restored
			v.Backup.Cluster, v.Backup.Content.Removed = 8, 0
		}, present},
		"kubeadm has undone the change": {func(v *View) { v.backUpAgain(1, 2, 3) }, earlier},
		"a record from before a rebuild": {func(v *View) {
			v.backUpAgain(1, 2, 3)
			v.Hosts[0].MemberRecord.Revision = 9000
		}, earlier},
		"a record of another cluster": {func(v *View) {
			other := *v.Hosts[0].MemberRecord
			other.Cluster, other.Revision = 8, 9000
			other.Members, other.Removed = members(7, 8), members(4)
			v.Hosts[3].MemberRecord = &other
		}, present},
	} {
		t.Run(name, func(t *testing.T) {
			v := replacedWorld()
			c.change(v)

			plan, err := v.plan()
			expect.NoError(t, err)
			if got := hostsWith(plan, Certify, Restore, Join); got != c.want || len(plan.Abandoned) > 0 {
				t.Errorf("the members are %s, want %s; %d hosts are given up", got, c.want, len(plan.Abandoned))
			}
		})
	}
}

func TestThePlanNamesTheChangedMembers(t *testing.T) {
	v := replacedWorld().observed()
	expect.Contains(t, fmt.Sprint(v.ChangedMembers()), "m4 at 10.0.0.4 has joined")
	expect.Contains(t, fmt.Sprint(v.ChangedMembers()), "m3 at 10.0.0.3 has been removed")
}

func TestAJoinedHostIsFoundByTheRecord(t *testing.T) {
	v := replacedWorld()
	v.Hosts = v.Hosts[:3]
	if got := v.observed().Undiscovered(); !slices.Equal(got, []string{"10.0.0.4"}) {
		t.Errorf("the next logins are %v", got)
	}

	v = replacedWorld()
	v.loseLogin(3, Blocked)
	expect.Contains(t, v.describe(), "--gone m4")
}

func TestNewAndRebuiltNodesAreMarkedAsControlPlane(t *testing.T) {
	plan, err := replacedWorld().plan()
	expect.NoError(t, err)
	if got := hostsWith(plan, Mark); got != "m4" {
		t.Errorf("after a join, the plan marks %q", got)
	}

	v := replacedWorld()
	v.backUpAgain(1, 2, 3)
	plan, err = v.plan()
	expect.NoError(t, err)
	if got := hostsWith(plan, Mark); got != "m3" {
		t.Errorf("after kubeadm reset, the plan marks %q", got)
	}
}

func TestANewerBackupOnARetiredHostIsNotSkipped(t *testing.T) {
	v := replacedWorld().observed()
	stranded := *v.Backup
	v.Hosts[2].StrandedBackup = &stranded
	expect.NoError(t, v.CheckNoStrandedBackup())

	stranded.ID, stranded.Log.Revision = "later", 511
	expect.Contains(t, v.CheckNoStrandedBackup(), "later, is only on m3")
}

func TestTaskForARemovedHost(t *testing.T) {
	for want, change := range map[string]func(h *Host){
		"etcdha member remove 10.0.0.3 --ssh --control-plane": func(*Host) {},
		"etcdha member remove 10.0.0.3 --ssh":                 func(h *Host) { h.Etcd.Service = membership.RenderSystemd },
		"etcdha member remove 10.0.0.9 --ssh --control-plane": func(h *Host) { h.Addresses = []string{"172.17.0.1", "10.0.0.9"} },
		"etcdha host stop etcd":                               func(h *Host) { h.Addresses = []string{"127.0.0.1", "10.0.0.2"} },
	} {
		v := world("whole, whole, whole off")
		v.Hosts[0].Addresses = append(v.Hosts[0].Addresses, "172.17.0.1") // the bridge of Docker
		removed := v.Hosts[2]
		removed.Kubeadm.Kubelet = true
		change(removed)

		task := removed.cleanUp(&source{state: &State{Members: members(1, 2)}, hosts: v.Hosts[:2]})
		if string(task.Command) != want {
			t.Errorf("%q, want %q", task.Command, want)
		}
	}
}
