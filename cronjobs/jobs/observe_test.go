package jobs

import (
	"context"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/testing/wait"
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
	if whole.Err != "" || !whole.Quorum || whole.Margin != 1 || len(whole.Findings) != 0 || whole.Observed.IsZero() || whole.ID == "" {
		t.Errorf("%+v", whole)
	}
	w.cluster.KillMember(w.cluster.Members[2])
	var c status.Observation
	wait.Until(w, "m3 is seen to be down", func(context.Context) error {
		c = worker.Observe(t.Context())
		return wait.That(c.Margin == 0 && c.Quorum && len(c.Certificates) == 6,
			"margin %d, quorum %t, %d certificates, error %q", c.Margin, c.Quorum, len(c.Certificates), c.Err)
	})
	if !c.Quorum || len(c.Members) != 3 || len(c.Findings) == 0 || c.Findings[0].Remedy == "" {
		t.Errorf("%+v", c)
	}
	leaders := 0
	for _, m := range c.Members {
		if m.Leader {
			leaders++
		}
		if m.Healthy != (m.Name != "m3") || (m.Err != "") != (m.Name == "m3") || m.Local != (m.Name == "m2") || m.Zone != w.config.Zones[m.Name] {
			t.Errorf("member %+v", m)
		}
		if m.Healthy && (m.Quota != 64<<20 || m.DBSize == 0 || m.DBInUse == 0 || m.Version == "") {
			t.Errorf("member %+v", m)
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
		if s.Err != "" || s.URL != "file://"+w.dirs[s.Name] || s.Read.IsZero() || !reflect.DeepEqual(rungs, want) {
			t.Errorf("store %+v: rungs %v", s, rungs)
		}
		if b := s.Backups[2]; b.Rehearsed.IsZero() || b.Verified.Before(b.Rehearsed) || b.Rehearsal[len(b.Rehearsal)-1].Name != "write" || !b.Finished.After(b.Started) || b.Member == "" {
			t.Errorf("backup %+v", b)
		}
		if len(s.History) != 1 || !s.History[0].Since.Equal(s.Backups[0].Started) || !s.History[0].Until.Equal(s.Backups[3].Started) {
			t.Errorf("nothing was compacted, but the history is %v", s.History) // and etcd knows no times, but those of the backups
		}
	}

	// The backups of an unavailable store are still shown, and so is the state of an unreachable cluster.
	back := w.away("local")
	w.cluster.Kill()
	c = worker.Observe(t.Context())
	if c.Err == "" || c.Stores[0].Err != "" || len(c.Certificates) != 2 {
		t.Errorf("%+v", c)
	}
	if s := c.Stores[1]; s.Err == "" || len(s.Backups) != 4 || s.Read.IsZero() {
		t.Errorf("unavailable store: %+v", s)
	}
	back()
	if s := worker.Observe(t.Context()).Stores[1]; s.Err != "" || len(s.Backups) != 4 {
		t.Errorf("store after it is available again: %+v", s)
	}
}

// Refreshing an unchanged bucket takes one listing, and a new backup only the requests to read it. The
// credentials come from the configuration, and are printed nowhere.
func TestRefreshOfABucketOnlyLists(t *testing.T) {
	w := newBucketWorld(t)
	server, proxy := w.server, w.proxy
	server.MakeBucket(t, "backups")
	w.save(3)
	w.mustDo(jobname.Verify, w.slot())
	worker := w.worker()
	var before []status.Backup
	const ofRestore = 4 // the lineages, their backups, the newest manifest, and the log
	// Each lists the lineages and their backups. The first also reads the lock of the bucket, and two objects of each backup.
	for i, want := range []int{3 + 3*2 + ofRestore, 2, 2} {
		from := len(proxy.Requests())
		s := worker.Observe(t.Context()).Stores[0]
		requests := proxy.Requests()[from:]
		if s.Err != "" || len(s.Backups) != 3 || len(requests) != want {
			t.Errorf("refresh %d: %d requests, want %d: %q; %+v", i, len(requests), want, requests, s)
		}
		if diff := cmp.Diff(before, s.Backups, exactTimes); i > 0 && diff != "" {
			t.Errorf("refresh %d (-before +after):\n%s", i, diff)
		}
		before = s.Backups
	}
	w.save(1)
	from := len(proxy.Requests())
	if s := worker.Observe(t.Context()).Stores[0]; len(s.Backups) != 4 || len(proxy.Requests())-from != 3+ofRestore {
		t.Errorf("after a new backup: %q; %+v", proxy.Requests()[from:], s)
	}

	w.config.Stores[0].SecretKey = "wrong"
	s := w.worker().Observe(t.Context()).Stores[0]
	if s.Err == "" || s.Hint == "" || strings.Contains(s.Err+s.Hint+s.URL+w.log.String(), server.SecretKey) {
		t.Errorf("with a wrong key: %+v", s)
	}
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
