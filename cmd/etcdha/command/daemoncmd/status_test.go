package daemoncmd

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/golden"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
	"github.com/etcdha/etcdha/membership/unfinished"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/status/observed"
	"github.com/etcdha/etcdha/status/statustest"
)

// A scene is what etcdha status observes. Its members are simulated, and their findings come from the real code.
type scene struct {
	status.Cluster
	t       *testing.T
	members *membership.Observation
}

// newScene takes the members as [membershiptest.Parse] does. Each healthy one has a daemon.
func newScene(t *testing.T, members string) *scene {
	t.Helper()
	etcd := membershiptest.New(t, members)
	options := membership.ObserveOptions{Endpoints: etcd.Endpoints(), Zones: etcd.Zones(), Now: etcd.Now, Sleep: etcd.Sleep}
	o, err := membership.Observe(t.Context(), etcd, options)
	expect.NoError(t, err)

	s := &scene{Cluster: statustest.In("captured", "default"), t: t, members: o}
	s.Here, s.Active, s.Members = false, "", nil
	s.Captures = []status.Capture{{Store: "s3"}}
	s.capturedUntil(2 * time.Second)

	observed.Members(o, 0, &s.Observation)
	s.Findings = observed.Findings(membership.Findings(o))
	for _, m := range s.Members {
		if m.Healthy && len(s.Alarms) == 0 {
			s.Daemons = append(s.Daemons, status.Daemon{Name: m.Name, Host: m.Name})
			s.Active = s.Daemons[0].Name
		}
	}
	return s
}

func (s *scene) capturedUntil(ago time.Duration) {
	s.Stores[0].Log.Read, s.Stores[0].Log.Until = statustest.Now, statustest.Now.Add(-ago)
}

// failToObserve leaves what remains if no member can be asked.
func (s *scene) failToObserve(reason string) {
	s.Active = ""
	s.Observation = status.Observation{
		Err: "https://127.0.0.1:2379: " + reason, Stores: s.Stores, Certificates: s.Certificates[:1],
	}
	s.capturedUntil(10 * time.Minute)
}

// killReplace adds the record of a replacement. The members are given by their positions.
func (s *scene) killReplace(leaves, joins int) {
	old, next := s.members.Members[leaves], s.members.Members[joins]
	name := fmt.Sprint("cp", joins+1)
	record, err := json.Marshal(unfinished.Change[unfinished.Place, unfinished.Place]{
		ClusterID:  s.members.ClusterID,
		Since:      statustest.Now.Add(-2 * time.Minute),
		Departures: []unfinished.Place{{Name: old.Name, ID: old.ID, PeerURLs: old.PeerURLs, IsNode: true}},
		Arrivals:   []unfinished.Place{{Name: name, Destination: remote.Destination{Host: name}, PeerURLs: next.PeerURLs, IsNode: true}},
	})
	expect.NoError(s.t, err)

	var listed []membership.Listed
	for _, m := range s.members.Listed() {
		listed = append(listed, m.Listed)
	}
	work := unfinished.OfChange(record, s.members.ClusterID, listed)
	s.Findings = append(s.Findings, observed.Findings(unfinished.Findings(work...))...)
}

// seeOldLists lets the last member be promoted between the reads of one observation.
func (s *scene) seeOldLists() {
	for _, list := range s.members.Lists {
		list.Members[len(list.Members)-1].Learner = true
	}
	s.Findings = observed.Findings(membership.Findings(s.members))
}

func (s *scene) loseStore() {
	const reason = "list s3://backups/etcd: dial tcp 192.0.2.11:9000: connect: connection refused"
	s.Stores[0] = status.Store{Name: "s3", URL: s.Stores[0].URL, Err: reason}

	run := s.Job(jobname.Snapshot).Last
	run.Passed, run.Kind, run.Error = false, status.KindStore, "store s3: connection refused"
}

const threeMembers = "cp1 leader\ncp2\ncp3"

var screens = map[string]struct {
	members string
	happens func(*scene)
}{
	"healthy":     {members: threeMembers},
	"member-down": {members: threeMembers + " stopped"},
	"member-back": {members: threeMembers + " behind=5000"},
	"quorum-lost": {members: "cp1\ncp2 stopped\ncp3 stopped"},
	"store-down":  {threeMembers, (*scene).loseStore},
	"just-started": {threeMembers, func(s *scene) {
		s.Active, s.Stores[0].Log.Period = "", status.Period{}
		for i := range s.Daemons {
			s.Daemons[i].Since = statustest.Now.Add(-5 * time.Second)
		}
	}},
	"all-data-lost": {threeMembers, func(s *scene) {
		s.failToObserve("connection refused")
		s.IsDown, s.EmptyDataDir = true, "/var/lib/etcd"
	}},
	"all-data-lost-and-restarted": {"cluster revision=212\ncp1 leader", func(s *scene) {
		s.Lost = status.FindLost(&s.Observation, s.Stores)
	}},
	"nospace": {"cp1 leader nospace db=2GiB inuse=1.9GiB\ncp2 db=2GiB inuse=1.9GiB\ncp3 db=2GiB inuse=1.9GiB", func(s *scene) {
		s.capturedUntil(10 * time.Minute)
	}},
	"certificate-expired": {threeMembers, func(s *scene) {
		end := statustest.Now.Add(-10 * time.Minute)
		s.failToObserve("the client certificate /etc/kubernetes/pki/etcd/healthcheck-client.crt expired on " + end.Format(time.RFC3339))
		s.Hint, s.Certificates[0].Expires = installer.RenewExpired, end
	}},
	"killed-change": {threeMembers + "\ncp4 stopped", func(s *scene) {
		s.seeOldLists()
		s.killReplace(2, 3)
	}},
}

// Each file in testdata/status must tell a reader without the manual what has happened, and what to type.
func TestStatusScreens(t *testing.T) {
	for name, screen := range screens {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, screen.members)
			if screen.happens != nil {
				screen.happens(s)
			}

			var out strings.Builder
			out.WriteString("cp1# etcdha status\n")
			err := report(&out, statustest.Fleet(s.Cluster), new(option.Format))
			if err != nil {
				fmt.Fprintln(&out, "etcdha:", err)
			}

			file := filepath.Join("testdata/status", name+".txt")
			if *golden.Update {
				expect.NoError(t, os.WriteFile(file, []byte(out.String()), 0o600))
			}
			want, err := os.ReadFile(file)
			expect.NoError(t, err)
			if diff := cmp.Diff(string(want), out.String()); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
	}
}

func TestStatusJSONKeepsEveryFinding(t *testing.T) {
	s := newScene(t, screens["killed-change"].members)
	screens["killed-change"].happens(s)

	v := judge(statustest.Fleet(s.Cluster))[0]
	if len(v.Reasons) != 6 || len(v.verdict.Causes) != 1 {
		t.Errorf("want six reasons with one cause, got %+v", v)
	}
}
