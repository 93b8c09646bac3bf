package membership_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
	"github.com/etcdha/etcdha/membership/quorum"
)

// A bug refuses its step for exactly the affected versions.
func TestVersionsThatMakeAStepUnsafe(t *testing.T) {
	for _, c := range []struct {
		versions string // of m1 and m2, voters, and of m3, a learner
		unsafe   string // steps
	}{
		{"3.5.0 3.5.0 3.5.0", "update"},
		{"3.5.1 3.5.1 3.5.1", "promote update"},
		{"3.5.19 3.5.30 3.5.31", "promote update"},
		{"3.5.31 3.5.31 3.5.19", "promote update"},
		{"3.5.20 3.5.20 3.5.20", "update"},
		{"3.5.30 3.5.31 3.5.31", "update"},
		{"3.5.31 3.5.35 3.5.31", ""},
		{"3.5.25 3.5.26 3.5.26", "update"},
		{"3.5.25 3.5.26 3.6.16", "add promote update"},
		{"3.5.26 3.5.26 3.6.16", "update"},
		{"3.5.35 3.5.35 3.6.16", ""},
		{"3.6.0 3.6.0 3.6.0", "update"},
		{"3.6.11 3.6.12 3.6.12", "update"},
		{"3.6.12 3.6.16 3.7.3", ""},
		{"3.7.0 3.7.0 3.7.0", ""},
		{"weird 3.7.0 3.7.0", ""},
	} {
		t.Run(c.versions, func(t *testing.T) {
			v := strings.Fields(c.versions)
			cluster := membershiptest.New(t, "m1 leader version="+v[0]+"\nm2 version="+v[1]+"\nm3 learner version="+v[2])
			o := lookFrom(t, cluster)
			var unsafe []string
			for _, kind := range []quorum.Kind{quorum.AddLearner, quorum.Promote, quorum.Remove, quorum.Update, quorum.MoveLeader} {
				step := membership.Step{Step: quorum.Step{Kind: kind, ID: cluster.ID("m3")}, Name: "m3"}
				err := membership.CheckVersions(o, step)
				if err == nil {
					continue
				}
				unsafe = append(unsafe, string(kind))
				hazard, ok := errors.AsType[*membership.Hazard](err)
				if !ok {
					t.Fatalf("%s: got the error %v, want a Hazard", kind, err)
				}
				if hazard.Remedy.IsZero() {
					t.Errorf("got no remedy with the error %v, want one", err)
				}
				if o.Member(hazard.Member) == nil {
					t.Errorf("got the member %v with the error %v, want a member of the cluster", hazard.Member, err)
				}
				if want := string(kind) + " "; !strings.HasPrefix(fmt.Sprint(err), want) {
					t.Errorf("got the error %v, want the prefix %q", err, want)
				}
				expect.Contains(t, err, " runs etcd 3.")
			}
			if got := strings.Join(unsafe, " "); got != c.unsafe {
				t.Errorf("unsafe are %q, want %q", got, c.unsafe)
			}
		})
	}
}

// An upgrade to 3.7 has to start from 3.6.11 or later.
func TestMemberTooOldFor37IsReported(t *testing.T) {
	for version, want := range map[string]string{
		"3.6.10": "warning bug-upgrade: m2 (3.6.10): a version which is not guaranteed to work together with 3.7 -> " +
			"upgrade every member to etcd 3.6.11 or later before upgrading to 3.7" + installer.Upgrade.Text,
		"3.6.11": "",
	} {
		found := membership.Findings(lookFrom(t, membershiptest.New(t, "m1 leader version=3.7.3\nm2 version="+version+"\nm3 version=3.7.3")))
		if got := inWords(found); got != want {
			t.Errorf("%s: %s, want %s", version, got, want)
		}
	}
}

// A voter can be updated with any version, because it has no learner flag to lose.
func TestVoterMayBeUpdated(t *testing.T) {
	c := membershiptest.New(t, "m1 leader version=3.5.9\nm2 version=3.5.9\nm3 version=3.5.9")
	step := membership.Step{Step: quorum.Step{Kind: quorum.Update, ID: c.ID("m3")}, Name: "m3"}
	if err := membership.CheckVersions(lookFrom(t, c), step); err != nil {
		t.Error(err)
	}
}

func TestNewMemberDiffersByOneMinorRelease(t *testing.T) {
	o := observe(t, membershiptest.New(t, "m1 leader version=3.5.21"))
	for version, isAllowed := range map[string]bool{"3.5.9": true, "3.6.4": true, "": true, "3.7.0": false, "3.3.27": false} {
		if err := o.CheckNewVersion(version); (err == nil) != isAllowed {
			t.Errorf("%q: %v", version, err)
		}
	}
}
