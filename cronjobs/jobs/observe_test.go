package jobs

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// An observation of a cluster with a member down, the proof of its backups, and the certificates.
func TestObserve(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3, "s3", "local")
	w.config.Zones = map[string]string{"m1": "a", "m2": "b", "m3": "c"}
	w.config.Local = w.cluster.Members[1].ClientURL
	ids := w.save(3)
	w.mustDo(jobname.Rehearse, w.slot())
	w.mustDo(jobname.VerifySample, w.slot())
	w.flip(w.file("local", ids[1], "db.zst"))
	_, _ = w.do(jobname.Verify, w.slot())
	w.save(1)
	worker := w.worker()
	whole := worker.Observe(t.Context())
	expect.Equal(t, "error", whole.Err, "")
	expect.Equal(t, "quorum", whole.Quorum, true)
	expect.Equal(t, "margin", whole.Margin, 1)
	expect.Equal(t, "findings", whole.Findings, nil)
	if whole.Observed.IsZero() {
		t.Errorf("the observation has no time: %+v", whole)
	}
	if whole.ID == "" {
		t.Errorf("the observation has no cluster ID: %+v", whole)
	}
	w.cluster.KillMember(w.cluster.Members[2])
	var c status.Observation
	wait.Until(w, "m3 is seen to be down", func(context.Context) error {
		c = worker.Observe(t.Context())
		return wait.That(c.Margin == 0 && c.Quorum && len(c.Certificates) == 6,
			"margin %d, quorum %t, %d certificates, error %q", c.Margin, c.Quorum, len(c.Certificates), c.Err)
	})
	expect.Equal(t, "quorum without m3", c.Quorum, true)
	expect.Equal(t, "members without m3", len(c.Members), 3)
	if len(c.Findings) == 0 || c.Findings[0].Remedy.IsZero() {
		t.Errorf("got the findings %+v, want a first one with a remedy", c.Findings)
	}
	leaders := 0
	for _, m := range c.Members {
		if m.Leader {
			leaders++
		}
		expect.Equal(t, m.Name+": healthy", m.Healthy, m.Name != "m3")
		if want := m.Name == "m3"; (m.Err != "") != want {
			t.Errorf("%s: got the error %q, want an error: %t", m.Name, m.Err, want)
		}
		expect.Equal(t, m.Name+": local", m.Local, m.Name == "m2")
		expect.Equal(t, m.Name+": zone", m.Zone, w.config.Zones[m.Name])
		if m.Healthy {
			expect.Equal(t, m.Name+": quota", m.Quota, 64<<20)
			if m.DBSize == 0 || m.DBInUse == 0 {
				t.Errorf("%s: got a db of %d bytes with %d in use, want both above 0", m.Name, m.DBSize, m.DBInUse)
			}
			if m.Version == "" {
				t.Errorf("%s: the version is missing", m.Name)
			}
		}
	}
	if leaders != 1 {
		t.Errorf("%d leaders", leaders)
	}
	var certificates []string
	for _, cert := range c.Certificates {
		certificates = append(certificates, cert.Name)
		if cert.Expires.Before(time.Now()) {
			t.Errorf("%s expires %v", cert.Name, cert.Expires)
		}
	}
	if names := strings.Join(certificates, ", "); !strings.HasPrefix(names, "client, CA, server of m") || len(certificates) != 6 {
		t.Errorf("certificates %q", names)
	}
	for _, s := range c.Stores {
		var rungs []status.Rung
		for _, b := range s.Backups {
			rungs = append(rungs, b.Rung)
		}
		want := []status.Rung{status.Verified, status.Verified, status.Rehearsed, status.Listed}
		if s.Name == "local" {
			want[1] = status.Failed
		}
		expect.Equal(t, s.Name+": error", s.Err, "")
		expect.Equal(t, s.Name+": URL", s.URL, "file://"+w.dirs[s.Name])
		if s.Read.IsZero() {
			t.Errorf("%s: the store does not say when it was read", s.Name)
		}
		expect.Equal(t, s.Name+": rungs", rungs, want)
		b := s.Backups[2]
		if b.Rehearsed.IsZero() {
			t.Fatalf("%s: the third backup has no time of a rehearsal: %+v", s.Name, b)
		}
		if b.Verified.Before(b.Rehearsed) {
			t.Errorf("%s: verified at %v, want no earlier than the rehearsal at %v", s.Name, b.Verified, b.Rehearsed)
		}
		expect.Equal(t, s.Name+": last stage", b.Rehearsal[len(b.Rehearsal)-1].Name, "write")
		if !b.Finished.After(b.Started) {
			t.Errorf("%s: the backup finished at %v, want after its start at %v", s.Name, b.Finished, b.Started)
		}
		if b.Member == "" {
			t.Errorf("%s: the backup names no member: %+v", s.Name, b)
		}
		// Nothing was compacted, and etcd has no timestamps, so the backups give the history its times.
		if len(s.History) != 1 {
			t.Fatalf("%s: got %d periods of history, want 1: %+v", s.Name, len(s.History), s.History)
		}
		expect.Equal(t, s.Name+": start of the history", s.History[0].Since, s.Backups[0].Started)
		expect.Equal(t, s.Name+": end of the history", s.History[0].Until, s.Backups[3].Started)
	}

	// The backups of an unavailable store are still shown, and so is the state of an unreachable cluster.
	back := w.away("local")
	w.cluster.Kill()
	c = worker.Observe(t.Context())
	if c.Err == "" {
		t.Errorf("got no error, want one for the unreachable cluster: %+v", c)
	}
	expect.Equal(t, "error of the available store", c.Stores[0].Err, "")
	expect.Equal(t, "certificates of the unreachable cluster", len(c.Certificates), 2)
	unavailable := c.Stores[1]
	if unavailable.Err == "" {
		t.Errorf("got no error, want one for the unavailable store: %+v", unavailable)
	}
	expect.Equal(t, "backups of the unavailable store", len(unavailable.Backups), 4)
	if unavailable.Read.IsZero() {
		t.Errorf("the unavailable store does not say when it was last read: %+v", unavailable)
	}
	back()
	if s := worker.Observe(t.Context()).Stores[1]; s.Err != "" || len(s.Backups) != 4 {
		t.Errorf("store after it is available again: %+v", s)
	}
}

// Refreshing an unchanged bucket takes one listing and a look at the newest backup. A new backup adds only the requests to read it.
// The credentials come from the configuration, and are printed nowhere.
func TestRefreshOfABucketReadsLittle(t *testing.T) {
	w := newBucketWorld(t)
	server, proxy := w.server, w.proxy
	server.MakeBucket(t, "backups")
	w.save(3)
	w.mustDo(jobname.Verify, w.slot())
	worker := w.worker()
	var before []status.Backup
	const ofRestore = 4 // the lineages, their backups, the newest manifest, and the log
	const ofNewest = 2  // its manifest, and the first byte of its data
	// Each lists the lineages and their backups. The first also reads the lock of the bucket, and two objects of each backup.
	for i, want := range []int{3 + 3*2 + ofRestore + ofNewest, 2 + ofNewest, 2 + ofNewest} {
		from := len(proxy.Requests())
		s := worker.Observe(t.Context()).Stores[0]
		requests := proxy.Requests()[from:]
		refresh := fmt.Sprint("refresh ", i)
		expect.Equal(t, refresh+": error", s.Err, "")
		expect.Equal(t, refresh+": number of backups", len(s.Backups), 3)
		if len(requests) != want {
			t.Errorf("%s: got %d requests, want %d: %q", refresh, len(requests), want, requests)
		}
		if diff := cmp.Diff(before, s.Backups, exactTimes); i > 0 && diff != "" {
			t.Errorf("refresh %d (-before +after):\n%s", i, diff)
		}
		before = s.Backups
	}
	w.save(1)
	from := len(proxy.Requests())
	if s := worker.Observe(t.Context()).Stores[0]; len(s.Backups) != 4 || len(proxy.Requests())-from != 3+ofRestore+ofNewest {
		t.Errorf("after a new backup: %q; %+v", proxy.Requests()[from:], s)
	}

	w.config.Stores[0].Credentials["secretKey"] = "wrong"
	s := w.worker().Observe(t.Context()).Stores[0]
	if s.Err == "" || s.Hint.IsZero() {
		t.Errorf("with a wrong key: got the error %q and the hint %q, want both", s.Err, s.Hint)
	}
	expect.Omits(t, s.Err+s.Hint.Text+s.URL+w.log.String(), server.SecretKey)
}

// Idle workers hold no connections, because a fleet may have several hundred clusters.
func TestIdleWorkersHoldNoConnections(t *testing.T) {
	w := newWorld(t, 3, "local")
	w.save(1)
	w.worker().Observe(t.Context()) // starts goroutines that the process needs only once
	before := runtime.NumGoroutine()
	for range 20 {
		if c := w.worker().Observe(t.Context()); c.Err != "" {
			t.Error(c.Err)
		}
	}
	wait.Until(w, "connections are closed", func(context.Context) error {
		n := runtime.NumGoroutine()
		return wait.That(n <= before, "%d goroutines, and %d before", n, before)
	})
}
