package recovery

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/status"
)

// withHint returns all that the user reads of an error, or "".
func withHint(err error) string {
	if err == nil {
		return ""
	}
	return err.Error() + "\n" + fail.Hint(err).Text
}

// wantRefusal checks that an error or its hint has a text. If the text is "", there must be no error.
func wantRefusal(t *testing.T, err error, want string) {
	t.Helper()
	if want == "" {
		expect.ErrorIs(t, err, nil)
	}
	expect.Contains(t, withHint(err), want)
}

func on(i int, alter func(*Host)) change { return func(v *View) { alter(v.Hosts[i]) } }

func after(k Kind) change { return func(v *View) { v.done = append(v.done, k) } }

func withoutLogin(i int, state LinkState) change { return func(v *View) { v.loseLogin(i, state) } }

func apiServersOff(v *View) {
	for _, h := range v.Hosts {
		h.APIServer.Enabled, h.APIServer.Runs = false, false
	}
}

func TestNextStep(t *testing.T) {
	const stopped = "whole off, whole off, whole off"
	restored := after(Restore)
	aside := func(h *Host) { h.Etcd.Aside = true }
	full := func(h *Host) { h.Free = 0 }
	cannotRead := func(h *Host) { h.Backup = nil }
	for name, c := range map[string]struct {
		view *View
		kind Kind
		on   string
	}{
		"an etcd without data stops before others start": {worldWith("whole off, whole off, empty", apiServersOff), StopEtcd, "m3"},
		"it is already stopped":                          {world("whole off, whole off, empty off"), StartEtcd, "m1, m2"},
		"a running member is not started":                {world("whole, whole off, whole off"), StartEtcd, "m2, m3"},
		"kubelet is about to stop a member":              {worldWith("whole, whole off", on(0, aside)), StartEtcd, "m1, m2"},
		"the members run, and have no leader yet":        {worldWith("whole", on(0, func(h *Host) { h.Etcd.Serving = nil })), AwaitEtcd, "m1"},
		"a member has lost its manifest":                 {worldWith("whole off", on(0, func(h *Host) { h.Etcd.Service = "" })), SetUpEtcd, "m1"},
		"a member with a problem is left out": {
			worldWith(stopped, on(2, func(h *Host) { h.Unprepared = &remote.Failure{Message: "no image"} })), StartEtcd, "m1, m2"},

		"only etcd runs before a restore":           {worldWith("empty, empty off", apiServersOff), StopEtcd, "m1"},
		"only kube-apiserver runs before a restore": {world("empty off"), StopBoth, "m1"},
		"the first host restores":                   {worldWith("empty off, empty off", apiServersOff), Restore, "m1"},
		"it cannot read the backup":                 {worldWith("empty off, empty off", apiServersOff, on(0, cannotRead)), Restore, "m2"},
		"its disk is full":                          {worldWith("empty off, empty off", apiServersOff, on(0, full)), Restore, "m2"},
		"a salvage runs where the data is":          {worldWith("empty off, whole off", apiServersOff), Restore, "m2"},
		"a salvage runs where the backup is too":    {worldWith("empty off, whole off", apiServersOff, on(1, cannotRead)), Restore, "m1"},

		"both start after a restore": {worldWith("whole off", restored), StartBoth, "m1"},
		"they do so only once":       {worldWith("whole off", restored, after(StartBoth)), StartEtcd, "m1"},
		"that step has failed":       {worldWith("whole off", restored, func(v *View) { v.skipped = []Kind{StartBoth} }), StartEtcd, "m1"},
		"the db loads slowly":        {worldWith("whole off", restored, on(0, func(h *Host) { h.Etcd.Data.Size = 128 << 20 })), StartEtcd, "m1"},
		"etcd is external":           {worldWith("whole off", restored, on(0, func(h *Host) { h.APIServer.Stacked = false })), StartEtcd, "m1"},
		"the etcd for events is down": {
			worldWith("whole off", restored, on(0, func(h *Host) { h.APIServer.DownOverrides = map[string][]string{"/events": nil} })),
			StartEtcd, "m1"},
	} {
		t.Run(name, func(t *testing.T) {
			step, err := c.view.observed().Next()

			expect.NoError(t, err)
			if step == nil {
				t.Fatalf("got no step, want %q", c.kind)
			}
			expect.Equal(t, "step", step.Kind, c.kind)
			expect.Equal(t, "hosts", names(step.On), c.on)
		})
	}
}

func TestNextRefuses(t *testing.T) {
	unprepared := func(h *Host) { h.Unprepared = &remote.Failure{Message: "no image"} }
	for name, c := range map[string]struct {
		view *View
		want string
	}{
		"a rollback without a backup": {worldWith("whole", noStore, func(v *View) { v.Rollback = new(Rollback) }), ErrNoData.Error()},
		"a second restore":            {worldWith("empty", after(Restore)), "has already restored the data"},
		"a start without a quorum":    {worldWith("whole off, whole off", on(1, unprepared)), "m2: no image"},
		"an unseen etcd may have the data": {
			worldWith("empty, empty", withoutLogin(1, Answers), noStore), "etcd on m2 is running"},
		"no host can read the backup": {
			worldWith("empty", on(0, func(h *Host) { h.Backup, h.BackupErr = nil, "denied" })), "no etcd host can read backup backup: denied"},
		"no host of a voter": {
			worldWith("empty", func(v *View) { v.Backup.Content.Members[0].IsLearner = true }), "no host with a voting member"},
	} {
		t.Run(name, func(t *testing.T) {
			step, err := c.view.observed().Next()

			wantRefusal(t, err, c.want)
			if step != nil {
				t.Errorf("got the step %q, want none", step.Label())
			}
		})
	}
}

func TestSplitClusterIsRefused(t *testing.T) {
	const dropped = "whole, whole off, whole off"
	damaged := func(h *Host) { h.Etcd.Data.Damage = "page 7" }
	for name, c := range map[string]struct {
		view *View
		want string
	}{
		"one group":                            {world("whole, whole, whole"), ""},
		"a cluster on each host":               {worldWith("whole, whole", standAlone), "serve separate clusters"},
		"different data":                       {worldWith("whole, whole", seeDivergence), "serve different data"},
		"the difference is to an emptied etcd": {worldWith("founded, whole, whole", seeDivergence), ""},
		"the members no longer serve": {
			worldWith("whole off, whole off", seeDivergence), ""},
		"dropped members are ahead":           {worldWith(dropped, forced(599, false)), "lacks writes that remain on m2, m3"},
		"they have the same revision":         {worldWith(dropped, forced(600, false)), ""},
		"the data of one is damaged":          {worldWith(dropped, forced(599, false), on(1, damaged)), "lacks writes that remain on m3,"},
		"one has the data of another cluster": {worldWith(dropped, forced(599, false), holding(1, reinstalled(3))), "that remain on m3,"},
		"a listed member is ahead":            {worldWith("whole, whole, whole off", holding(2, withRevision(700))), ""},
		"a voter is not listed yet": {worldWith("whole, whole", func(v *View) {
			v.Hosts[0].Etcd.Serving.Members = []dbfile.Member{member(1), {ID: 2, PeerURLs: member(9).PeerURLs}}
			v.Hosts[1].Etcd.Data.Revision++
		}), ""},
	} {
		t.Run(name, func(t *testing.T) {
			wantRefusal(t, c.view.checkOneGroup(new(c.view.source())), c.want)
		})
	}
}

func TestSplitOffersARestoreFromWhatIsKnown(t *testing.T) {
	for want, v := range map[string]*View{
		"etcdha snapshot get backup backup.db && etcdha recover backup.db": world("whole"),
		"since:\n  etcdha recover backup":                                  worldWith("whole", fromFile),
		"etcdha recover FILE":                                              worldWith("whole", noStore),
	} {
		expect.Contains(t, v.restoreHint(""), want)
	}
}

// The backup may be older than the member, so its list of members proves nothing.
func TestDroppedMemberIsKnownOnlyFromTheHosts(t *testing.T) {
	v := world("whole off, whole off")
	for mode, want := range map[mode]bool{modeSalvage: true, modeRestore: false} {
		s := &source{mode: mode, state: stateWith(withMembers(1))}
		expect.Equal(t, describeSource(*s), v.wasDropped(v.Hosts[1], s), want)
	}
}

func TestForcedFlagIsRefusedIfThereAreOtherMembers(t *testing.T) {
	flag := on(0, func(h *Host) { h.Etcd.ForcedIn = "etcd.yaml" })
	for name, c := range map[string]struct {
		view *View
		want string
	}{
		"no flag":                   {world("whole, whole"), ""},
		"one host":                  {worldWith("whole", flag), ""},
		"two hosts":                 {worldWith("whole, whole", flag), "m1:etcd.yaml"},
		"the other is unreachable":  {worldWith("whole, whole", flag, withoutLogin(1, Blocked)), "m1:etcd.yaml"},
		"the other one has no etcd": {worldWith("whole, empty", flag, on(1, func(h *Host) { h.Etcd.Service = "" })), ""},
	} {
		t.Run(name, func(t *testing.T) { wantRefusal(t, c.view.checkNotForced(), c.want) })
	}
}

// servingAt sets the revision of every member that serves.
func servingAt(revision int64) change {
	return func(v *View) {
		for _, s := range v.serving() {
			s.Revision = revision
		}
	}
}

// stoppedAt gives every host the data of cluster 8, which was restored to a revision.
func stoppedAt(revision int64) change {
	return func(v *View) {
		for _, h := range v.Hosts {
			h.Etcd.Data.Cluster, h.Etcd.Data.Revision = 8, revision
		}
	}
}

// backupAt moves the only member in the backup to a URL. With "", the backup has no addresses.
func backupAt(url string) change {
	return func(v *View) {
		v.Backup.Content.Members = []dbfile.Member{{ID: 1, Name: "m1", PeerURLs: strings.Fields(url)}}
	}
}

// The backup has revision 500.
func TestLossOfDataIsFound(t *testing.T) {
	const lost, elsewhere = "the cluster has lost writes", "https://10.9.9.9:2380"
	wiped := func(v *View) { wipe(v.Hosts[0], 8) }
	deleted := servingAlone(0, deletedSystem)
	unread := func(v *View) { v.Backup.Content = nil }
	recorded := func(v *View) { v.Backup.KubeSystem = true }
	for name, c := range map[string]struct {
		view *View
		want string
	}{
		"the cluster is current":            {world("whole"), ""},
		"it is behind the backup":           {worldWith("whole", servingAt(499)), lost},
		"it is behind the log":              {worldWith("whole", loggedUpTo(601)), lost},
		"there is no backup":                {worldWith("whole", servingAt(499), noStore), ""},
		"this run has restored it":          {worldWith("whole", servingAt(499), after(Restore)), ""},
		"no key is needed to see a loss":    {worldWith("whole", servingAt(499), (*View).loseKey), lost},
		"a stopped cluster is behind":       {worldWith("whole off", stoppedAt(499)), "data: run etcdha host start etcd on m1, then etcdha"},
		"a serving one needs no start":      {worldWith("whole", restoredTo(499)), "data: etcdha snapshot save"},
		"other hosts serve another cluster": {worldWith("whole, whole, founded", servingAt(499)), "data: on m1, etcdha snapshot save"},
		"it serves only on a host without a login": {worldWith("empty, empty", withoutLogin(1, Answers), func(v *View) {
			v.Unreachable[0].serving = stateWith(withMembers(2), withRevision(499))
		}), "data: etcdha snapshot save"},
		"its raft log reaches the backup":    {worldWith("whole off", stoppedAt(499), pending(1)), ""},
		"the backup is of a copy elsewhere":  {worldWith("whole", restoredTo(499), backupAt(elsewhere)), ""},
		"it has other addresses, and our id": {worldWith("whole", servingAt(499), backupAt(elsewhere)), lost},
		"it has a loopback address":          {worldWith("whole", restoredTo(499), backupAt("http://localhost:2380")), lost},
		"it has no addresses":                {worldWith("whole", restoredTo(499), backupAt("")), lost},

		"kube-system is in the backup":      {worldWith("whole", deleted), "lacks the namespace kube-system"},
		"kube-system is in its manifest":    {worldWith("whole", deleted, unread, recorded), "lacks the namespace kube-system"},
		"kube-system is in neither":         {worldWith("whole", deleted, unread), ""},
		"a key is needed to judge the wipe": {worldWith("whole", wiped, recorded, (*View).loseKey), "seems to have lost its data"},
		"it was wiped, and has caught up since": {worldWith("whole", func(v *View) {
			v.Backup.Lineage = "7-old"
			v.Backup.Suspicious = []status.Backup{{Lineage: "7-new", Revision: 300, Suspicious: "has lost keys"}}
		}), lost},
	} {
		t.Run(name, func(t *testing.T) { wantRefusal(t, c.view.CheckNotLost(), c.want) })
	}
}

func TestRepairOfAClusterThatHasLostData(t *testing.T) {
	branched := func(v *View) { v.Backup.Log.Revision, v.Backup.HasBranched = 600, true }
	wipedBefore := func(v *View) {
		v.Backup.Lineage = "7-old"
		v.Backup.Suspicious = []status.Backup{{Lineage: "7-new", Revision: 300, Suspicious: "has lost keys"}}
	}
	for name, c := range map[string]struct {
		view      *View
		isRefused bool
	}{
		"all members serve":                       {worldWith("whole, whole, whole", branched), true},
		"one is missing, and the rest is current": {worldWith("whole, whole, empty", branched), false},
		"one is missing, and the rest is behind":  {worldWith("whole, whole, empty", loggedUpTo(601)), true},
		"the repair has begun":                    {worldWith("whole, whole, empty", loggedUpTo(601), after(StopEtcd)), false},
		"all are stopped":                         {worldWith("whole off", wipedBefore), false},
		"all are stopped, and have another id":    {worldWith("whole off", stoppedAt(499)), true},
		"a salvage will compare with the backup":  {worldWith("whole off, empty, empty", loggedUpTo(601)), false},
	} {
		err := c.view.checkWorthRepairing(new(c.view.source()))
		expect.Equal(t, fmt.Sprintf("%s: is refused (error %v)", name, err), errors.Is(err, fail.ErrUnsafe), c.isRefused)
	}
}
