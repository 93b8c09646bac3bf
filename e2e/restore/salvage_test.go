package restore

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

var (
	salvageRounds = flag.Int("salvage-rounds", 1, "how often TestSalvage_long kills its cluster")
	salvageSeed   = flag.Uint64("salvage-seed", 1, "seed of the moments at which it does")
)

// TestSalvage_long kills all members of a cluster at once, while clients write. From each set of survivors it makes a
// snapshot: with a majority no acknowledged write is lost, and with fewer only later ones than the revision that is named.
func TestSalvage_long(t *testing.T) {
	t.Parallel()
	for _, version := range e2etest.EtcdVersions {
		for _, members := range []int{3, 5} {
			if members == 5 && version != "37" {
				continue
			}
			t.Run(fmt.Sprintf("%s with %d members", version, members), func(t *testing.T) {
				t.Parallel()
				c := e2etest.StartCluster(t, version, members)
				rnd := rand.New(rand.NewPCG(*salvageSeed, 0))
				acknowledged := make(map[string]int64)
				for range *salvageRounds {
					writeUntilKilled(t, c, acknowledged, 200+rnd.IntN(800))
					salvage(t, c, acknowledged, 1+rnd.IntN(members))
					salvage(t, c, acknowledged, members/2+1)
					if version == "37" {
						salvageDamaged(t, c, acknowledged)
					}
					restartAll(t, c)
				}
				restoreAll(t, c) // with new ids
				writeUntilKilled(t, c, acknowledged, 200)
				salvage(t, c, acknowledged, members/2+1)
				salvage(t, c, acknowledged, members/2)
			})
		}
	}
}

// writeUntilKilled kills every member after some writes. It adds each acknowledged key with its revision.
func writeUntilKilled(t *testing.T, c *e2etest.Cluster, acknowledged map[string]int64, writes int) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	var mu sync.Mutex
	enough := make(chan struct{})
	var writers sync.WaitGroup
	begun := len(acknowledged)

	for range 8 {
		writers.Go(func() {
			for ctx.Err() == nil {
				key := fmt.Sprintf("/acknowledged/%d-%d", begun, rand.Uint64())
				put, err := c.Client.Put(ctx, key, "value")
				if err != nil { // an election can fail the writes of all
					continue
				}
				mu.Lock()
				acknowledged[key] = put.Header.Revision
				if len(acknowledged) == begun+writes {
					close(enough)
				}
				mu.Unlock()
			}
		})
	}

	select {
	case <-enough:
	case <-time.After(wait.Patience):
		t.Errorf("%d writes were not acknowledged within %s", writes, wait.Patience)
	}
	c.Kill()
	cancel()
	writers.Wait()
}

// salvage makes a snapshot from some of the members, and compares it with what was acknowledged.
func salvage(t *testing.T, c *e2etest.Cluster, acknowledged map[string]int64, survivors int) {
	t.Helper()
	dirs := make([]string, 0, survivors)
	for _, i := range rand.Perm(len(c.Members))[:survivors] {
		dirs = append(dirs, c.Members[i].DataDir)
	}
	salvageFrom(t, c, acknowledged, survivors > len(c.Members)/2, dirs)
}

// salvageDamaged does the same with copies of all members. One whole db is enough, and every whole log counts.
func salvageDamaged(t *testing.T, c *e2etest.Cluster, acknowledged map[string]int64) {
	t.Helper()
	copies := make([]string, len(c.Members))
	for i, m := range c.Members {
		dir := t.TempDir()
		e2etest.MustRun(t, "cp", "-a", filepath.Join(m.DataDir, "member"), dir)
		copies[i] = filepath.Join(dir, "member")
		if i > 0 {
			cutOff(t, filepath.Join(copies[i], "snap", "db"), 20_000)
		}
	}

	salvageFrom(t, c, acknowledged, true, copies)
	store := filepath.Join(t.TempDir(), "backups")
	out := e2etest.MustEtcdha(t, append([]string{"restore", "salvage", "--store", store}, copies...)...)
	if !strings.Contains(out, "Backup ") {
		t.Errorf("no backup is named:\n%s", out)
	}
	e2etest.MustEtcdha(t, "snapshot", "verify", "latest", "--store", store)

	logs, err := filepath.Glob(filepath.Join(copies[1], "wal", "*.wal"))
	if err != nil || len(logs) == 0 {
		t.Fatalf("%v, error %v", logs, err)
	}
	cutOff(t, logs[len(logs)-1], 20_001)
	majority := len(copies)/2 + 1
	salvageFrom(t, c, acknowledged, false, copies[:majority])
}

func cutOff(t *testing.T, file string, size int64) {
	t.Helper()
	if err := os.Truncate(file, size); err != nil {
		t.Fatal(err)
	}
}

func salvageFrom(t *testing.T, c *e2etest.Cluster, acknowledged map[string]int64, complete bool, dirs []string) {
	t.Helper()
	survivors := len(dirs)
	file := filepath.Join(t.TempDir(), "salvaged.db")

	var out struct {
		Complete bool
		Snapshot struct{ Revision, CertainRevision int64 }
	}
	err := json.Unmarshal([]byte(e2etest.MustEtcdha(t, append([]string{"restore", "salvage", "--out", file, "-w", "json"}, dirs...)...)), &out)
	if err != nil {
		t.Fatal(err)
	}
	if out.Complete != complete {
		t.Errorf("%d of %d survivors: complete is %t", survivors, len(c.Members), out.Complete)
	}

	e2etest.MustEtcdha(t, "snapshot", "verify", file)
	keys := e2etest.KeysIn(t, file)
	lost := 0
	for key, revision := range acknowledged {
		if keys[key] {
			continue
		}
		lost++
		if out.Complete || revision <= out.Snapshot.CertainRevision {
			t.Errorf("%d of %d survivors: %s of revision %d is lost, %+v", survivors, len(c.Members), key, revision, out)
		}
	}

	t.Logf("%d of %d survivors: %d of %d acknowledged writes lost, certain up to revision %d of %d",
		survivors, len(c.Members), lost, len(acknowledged), out.Snapshot.CertainRevision, out.Snapshot.Revision)
}

// restartAll starts the members again with their own data.
func restartAll(t *testing.T, c *e2etest.Cluster) {
	t.Helper()
	for _, m := range c.Members {
		if err := c.StartMember(m); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	if err := c.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
}

// restoreAll replaces the data of the members by a snapshot of it, as a new cluster.
func restoreAll(t *testing.T, c *e2etest.Cluster) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "snapshot.db")
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", file)...)
	c.Kill()
	for _, m := range c.Members {
		e2etest.MustRun(t, "mv", filepath.Join(m.DataDir, "member"), filepath.Join(t.TempDir(), "member.old"))
		e2etest.MustEtcdha(t, "restore", file, "--data-dir", m.DataDir, "--name", m.Name, "--initial-cluster", c.InitialCluster(),
			"--initial-cluster-token", c.Token()+"-restored", "--initial-advertise-peer-urls", m.PeerURL)
	}
	restartAll(t, c)
}
