package audit

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage/file"
	"github.com/etcdha/etcdha/storage/seal"
)

// The records of the daemon say whether the credentials that take backups can delete them: it uses the same for all jobs.
func TestPruner(t *testing.T) {
	store, err := file.Open(t.Context(), &url.URL{Path: filepath.Join(t.TempDir(), "store")}, true)
	if err != nil {
		t.Fatal(err)
	}
	c := &snapshot.Catalog{Store: store, Cluster: "production"}

	hour := 0
	for _, ran := range []struct{ job, instance, want string }{
		{"snapshot", "cp-1", ""},
		{"prune", "vault", ""}, // another host, with credentials of its own
		{"prune", "cp-1", "cp-1"},
		{"snapshot", "cp-2", ""}, // it has not pruned yet
	} {
		hour++
		r := snapshot.JobRecord{Job: ran.job, Slot: now.Add(time.Duration(hour) * time.Hour)}
		if err := c.AddJobRecord(t.Context(), r, status.Record{Format: snapshot.Format, Instance: ran.instance, Passed: true}); err != nil {
			t.Fatal(err)
		}
		own := new(snapshot.Ownership)
		if got := pruner(lastRun(t.Context(), c, own, jobname.Snapshot), lastRun(t.Context(), c, own, jobname.Prune)); got != ran.want {
			t.Errorf("after %s by %s: %q, expected %q", ran.job, ran.instance, got, ran.want)
		}
	}
}

// Files that any backup keeps are noticed, also if newer backups have none. A backup that was found damaged does not count.
func TestKeptFiles(t *testing.T) {
	root, _, _ := startEtcd(t)
	log := slog.New(slog.DiscardHandler)
	cluster, err := snapshot.Connect(t.Context(), root, log)
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()

	store, err := file.Open(t.Context(), &url.URL{Path: filepath.Join(t.TempDir(), "store")}, true)
	if err != nil {
		t.Fatal(err)
	}
	c := &snapshot.Catalog{Store: store, Cluster: "production"}

	key := filepath.Join(t.TempDir(), "server", "token")
	if err := errors.Join(os.Mkdir(filepath.Dir(key), 0o700), os.WriteFile(key, []byte("the token of k3s"), 0o600)); err != nil {
		t.Fatal(err)
	}
	files, err := snapshot.ReadFiles(key)
	if err != nil {
		t.Fatal(err)
	}
	other, err := snapshot.ReadFiles("stores_test.go")
	if err != nil {
		t.Fatal(err)
	}

	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	recipients := new(seal.Recipients)
	if err := recipients.Add(identity.Recipient().String()); err != nil {
		t.Fatal(err)
	}

	for i, save := range []struct {
		files *snapshot.Files
		want  bool
	}{{other, false}, {files, true}, {nil, true}} {
		at := func() time.Time { return now.Add(time.Duration(i) * time.Hour) }
		_, err := snapshot.Save(t.Context(), snapshot.SaveOptions{
			Member: cluster.Members[0], Catalogs: []*snapshot.Catalog{c}, Files: save.files, Seal: seal.Options{Recipients: recipients},
			SpoolDir: t.TempDir(), Now: at, Random: rand.Reader, Log: log,
		})
		if err != nil {
			t.Fatal(err)
		}

		seen, err := Store{Open: func(context.Context) (*snapshot.Catalog, error) { return c, nil }}.read(t.Context())
		if err != nil {
			t.Fatalf("after %d backups: %v", i+1, err)
		}
		expect.Equal(t, fmt.Sprintf("has keys after %d backups", i+1), seen.hasKeys, save.want)
		expect.Equal(t, "number of backups", len(seen.Backups), i+1)
	}

	backups, _, err := c.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for damaged := 1; damaged <= len(backups); damaged++ {
		b := backups[len(backups)-damaged]
		found := snapshot.Report{
			Kind:   snapshot.ReportVerification,
			Time:   now.Add(24 * time.Hour),
			Checks: snapshot.Checks{{Name: snapshot.RungStored, Verdict: snapshot.Mismatch}},
		}
		if err := c.AddReport(t.Context(), b, found); err != nil {
			t.Fatal(err)
		}

		seen, err := Store{Open: func(context.Context) (*snapshot.Catalog, error) { return c, nil }}.read(t.Context())
		if err != nil {
			t.Fatalf("after damage of %s: %v", b.ID, err)
		}
		seen.Read = now.Add(48 * time.Hour)
		newest, left := seen.Latest(status.Listed), len(backups)-damaged
		if left == 0 {
			if newest != nil {
				t.Errorf("after damage of all backups: got the newest %+v, want none", newest)
			}
		} else if want := backups[left-1].ID; newest == nil || newest.ID != want {
			t.Errorf("after damage of %s: got the newest %+v, want %s", b.ID, newest, want)
		}
	}
}

func TestRunsOfAnotherClusterWithTheSameNameAreIgnored(t *testing.T) {
	store, err := file.Open(t.Context(), &url.URL{Path: filepath.Join(t.TempDir(), "store")}, true)
	if err != nil {
		t.Fatal(err)
	}
	c := &snapshot.Catalog{Store: store, Cluster: "production"}
	own := &snapshot.Ownership{Lineage: "a-1", SharedSince: now.Add(time.Minute)}

	for hour, ran := range []struct{ dir, instance, want string }{
		{"snapshot", "cp-1", "cp-1"},
		{"snapshot", "clone", "cp-1"},
		{"snapshot.a-1", "cp-2", "cp-2"},
		{"snapshot.a-2", "clone", "cp-2"},
	} {
		at := now.Add(time.Duration(hour) * time.Hour)
		record := status.Record{Format: snapshot.Format, Instance: ran.instance, Slot: at, Finished: at}
		if err := c.AddJobRecord(t.Context(), snapshot.JobRecord{Job: ran.dir, Slot: at}, record); err != nil {
			t.Fatal(err)
		}
		if got := lastRun(t.Context(), c, own, jobname.Snapshot).Instance; got != ran.want {
			t.Errorf("after %s by %s: %q, expected %q", ran.dir, ran.instance, got, ran.want)
		}
	}
}
