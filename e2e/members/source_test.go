package members

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/restore"
)

// verify --live=all names a member whose data differs.
func TestDifferingMemberIsNamed(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 3)
	c.Fill(t)
	store := filepath.Join(t.TempDir(), "backups")
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", "--store", store)...)

	m3 := c.Members[2]
	c.KillMember(m3)
	corrupt(t, filepath.Join(m3.DataDir, "member/snap/db"))
	if err := c.StartMember(m3); err != nil {
		t.Fatal(err)
	}
	if err := c.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}

	stdout, stderr, code := e2etest.Etcdha(t, e2etest.With(c.Flags(), "snapshot", "verify", "latest", "--live=all", "--store", store)...)
	if code != 10 {
		t.Errorf("exit %d, expected 10", code)
	}
	if passed, failed := strings.Count(stdout, "ok    live"), strings.Count(stdout, "FAIL  live"); passed != 2 || failed != 1 {
		t.Errorf("%d members pass and %d fail, want 2 and 1:\n%s", passed, failed, stdout)
	}
	expect.Contains(t, stderr, "on m3 ("+m3.ClientURL+")")
	// The snapshot of this member is valid and equals its own data, but differs from the others.
	file := filepath.Join(t.TempDir(), "m3.db")
	e2etest.MustEtcdha(t, e2etest.With(c.Flags()[1:], "snapshot", "save", file, "--endpoints="+m3.ClientURL, "--live-hash=on")...)
	stdout, _, code = e2etest.Etcdha(t, e2etest.With(c.Flags(), "snapshot", "verify", file, "--live=all")...)
	if code != 10 || strings.Count(stdout, "FAIL  live") != 2 {
		t.Errorf("exit %d:\n%s", code, stdout)
	}
}

// corrupt changes one value in the db of a stopped member.
func corrupt(t *testing.T, file string) {
	t.Helper()
	db, err := bolt.Open(file, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}

	err = db.Update(func(tx *bolt.Tx) error {
		bucket := tx.Bucket([]byte("key"))
		cursor, word := bucket.Cursor(), []byte("compaction")
		key, value := cursor.Last()
		for key != nil && !bytes.Contains(value, word) { // a lease may have ended since
			key, value = cursor.Prev()
		}
		if key == nil {
			return errors.New("the db lacks the last changes of fill")
		}
		changed := append([]byte{}, value...)
		changed[bytes.LastIndex(changed, word)] ^= 1
		return bucket.Put(append([]byte{}, key...), changed)
	})

	if err == nil {
		err = db.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
}

// leaderURL returns the client URL of the leader.
func leaderURL(t *testing.T, c *e2etest.Cluster) string {
	t.Helper()
	var url string
	wait.Until(t, "there is a leader", func(ctx context.Context) error {
		var seen []error
		for _, m := range c.Members {
			s, err := c.Client.Status(ctx, m.ClientURL)
			if err == nil {
				err = wait.That(s.Leader == s.Header.MemberId, "its leader is %x", s.Leader)
			}
			if err == nil {
				url = m.ClientURL
				return nil
			}
			seen = append(seen, fmt.Errorf("%s: %w", m.Name, err))
		}
		return errors.Join(seen...)
	})
	return url
}

// A save streams from a follower, never from a learner or from a member of another cluster.
func TestMemberIsChosen(t *testing.T) {
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 3)
	file := filepath.Join(t.TempDir(), "s.db")
	var leader, out, ofLeader string
	wait.Until(t, "the leader stays during the commands", func(context.Context) error {
		leader = leaderURL(t, c)
		out = e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", file)...)
		ofLeader = e2etest.MustEtcdha(t, e2etest.With(c.Flags()[1:], "snapshot", "save", file, "--endpoints="+leader)...)
		now := leaderURL(t, c)
		return wait.That(now == leader, "%s has taken over from %s", now, leader)
	})
	if !strings.Contains(out, "a follower") || strings.Contains(out, leader) {
		t.Errorf("the leader was chosen:\n%s", out)
	}
	if !strings.Contains(ofLeader, leader+"), a leader") {
		t.Errorf("with one endpoint, another member was chosen:\n%s", ofLeader)
	}

	_, stranger := startExtra(t, c, "stranger", "new", "")
	untilItAnswers(t, c, stranger)
	_, stderr, code := e2etest.Etcdha(t,
		e2etest.With(c.Flags()[1:], "snapshot", "save", file, "--endpoints="+c.Members[0].ClientURL+","+stranger)...)
	if code != 2 || !strings.Contains(stderr, "endpoints belong to different clusters") {
		t.Errorf("endpoints of two clusters: exit %d:\n%s", code, stderr)
	}
	_, stderr, code = e2etest.Etcdha(t, e2etest.With(c.Flags()[1:], "snapshot", "verify", file, "--live", "--endpoints="+stranger)...)
	if code != 2 || !strings.Contains(stderr, "has none of the members in the snapshot") {
		t.Errorf("a member of another cluster was accepted: exit %d:\n%s", code, stderr)
	}
}

// startExtra starts another etcd with the certificates of c. others are the members that it joins. etcd exits
// until it is a member, and is restarted.
func startExtra(t *testing.T, c *e2etest.Cluster, name, state, others string) (peerURL, clientURL string) {
	t.Helper()
	peerURL, clientURL = "https://"+e2etest.FreeAddress(t), "https://"+e2etest.FreeAddress(t)
	initial := name + "=" + peerURL
	if others != "" {
		initial += "," + others
	}

	dir := t.TempDir()
	cert, key, ca := filepath.Join(c.Dir, "member.crt"), filepath.Join(c.Dir, "member.key"), filepath.Join(c.Dir, "ca.crt")
	args := []string{
		"--name=" + name, "--data-dir=" + dir, "--initial-cluster=" + initial, "--initial-cluster-state=" + state,
		"--initial-cluster-token=" + name, "--listen-peer-urls=" + peerURL, "--initial-advertise-peer-urls=" + peerURL,
		"--listen-client-urls=" + clientURL, "--advertise-client-urls=" + clientURL,
		"--cert-file=" + cert, "--key-file=" + key, "--trusted-ca-file=" + ca, "--client-cert-auth",
		"--peer-cert-file=" + cert, "--peer-key-file=" + key, "--peer-trusted-ca-file=" + ca, "--peer-client-cert-auth",
	}

	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			_ = exec.CommandContext(ctx, e2etest.Tool("etcd37/etcd"), args...).Run()
		}
	}()
	t.Cleanup(func() { cancel(); <-done })
	return peerURL, clientURL
}

// untilItAnswers waits until the etcd at clientURL answers.
func untilItAnswers(t *testing.T, c *e2etest.Cluster, clientURL string) {
	t.Helper()
	wait.Until(t, clientURL+" answers", func(context.Context) error {
		return e2etest.TryRun(t, e2etest.Tool("etcd37/etcdctl"), e2etest.With(c.Flags()[1:], "endpoint", "status", "--endpoints="+clientURL)...)
	})
}

// A cluster that was restored with the same names, URLs and token has the same id. Its backups have another
// lineage than those from before.
func TestRestoredClusterHasNewLineage(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	first := e2etest.StartCluster(t, "37", 1)
	first.Fill(t)
	store := filepath.Join(t.TempDir(), "backups")
	e2etest.MustEtcdha(t, e2etest.With(first.Flags(), "snapshot", "save", "--store", store)...)
	e2etest.MustEtcdha(t, e2etest.With(first.Flags(), "snapshot", "save", "--store", store)...)

	m := first.Members[0]
	first.Kill()
	e2etest.MustRun(t, "mv", filepath.Join(m.DataDir, "member"), filepath.Join(t.TempDir(), "member.old"))
	bumped := filepath.Join(t.TempDir(), "bumped.db") // a restore that raises the revision itself would change the ids
	e2etest.MustEtcdha(t, "snapshot", "get", "latest", bumped, "--store", store, "--kubernetes")
	e2etest.MustEtcdha(t, "restore", bumped, "--bump-revision=0", "--data-dir", m.DataDir, "--name", m.Name,
		"--initial-cluster", first.InitialCluster(), "--initial-cluster-token", first.Token(), "--initial-advertise-peer-urls", m.PeerURL)
	if err := first.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	e2etest.MustEtcdha(t, e2etest.With(first.Flags(), "snapshot", "save", "--store", store)...)

	var backups []struct {
		ID       string
		Revision int64
		Cluster  struct{ ID, Lineage string }
	}
	e2etest.Unmarshal(t, e2etest.MustEtcdha(t, "snapshot", "list", "--store", store, "-w", "json"), &backups)
	if len(backups) != 3 {
		t.Fatalf("%d backups, expected 3", len(backups))
	}
	a, b, now := backups[0].Cluster, backups[1].Cluster, backups[2].Cluster
	expect.Equal(t, "cluster of the second backup", b, a)
	expect.Equal(t, "cluster ID after the restore", now.ID, a.ID)
	if now.Lineage == a.Lineage {
		t.Errorf("the restored cluster has kept the lineage %s, want a new one", a.Lineage)
	}

	list := e2etest.MustEtcdha(t, "snapshot", "list", "--store", store)
	if !strings.HasPrefix(list, "default/"+a.Lineage+": m1\nID ") || !strings.Contains(list, "\n\ndefault/"+now.Lineage+": m1\nID ") {
		t.Errorf("the lineages are not listed:\n%s", list)
	}

	// If the live cluster answers, its lineage is used. Otherwise that of the restored cluster is.
	out := e2etest.MustEtcdha(t, e2etest.With(first.Flags(), "snapshot", "verify", "latest", "--live", "--store", store)...)
	if !strings.Contains(out, "ok    live") {
		t.Errorf("the newest backup of the current lineage:\n%s", out)
	}
	out, stderr, code := e2etest.Etcdha(t, "snapshot", "verify", "latest", "--store", store, "--endpoints=127.0.0.1:1")
	if code != 0 || !strings.Contains(out, backups[2].ID) {
		t.Errorf("exit %d:\n%s", code, stderr)
	}
	e2etest.MustEtcdha(t, "snapshot", "verify", "latest", "--store", store, "--cluster", "default/"+a.Lineage)

	// A second restore of the same backup ends above what the first one had reached: no watch misses an event.
	again := e2etest.MustEtcdha(t, "restore", backups[1].ID, "--store", store,
		"--data-dir", filepath.Join(t.TempDir(), "again"), "--kubernetes", "--apiserver-stopped")
	raised := regexp.MustCompile(`bumped +to revision (\d+)`).FindStringSubmatch(again)
	revision, err := strconv.ParseInt(raised[1], 10, 64)
	expect.NoError(t, err)
	reached := backups[2].Revision
	if reached < restore.KubernetesBump {
		t.Errorf("the first restore has reached revision %d, want at least %d", reached, restore.KubernetesBump)
	}
	if revision <= reached {
		t.Errorf("the second restore has bumped to revision %d, want more than %d", revision, reached)
	}

	// A backup of the old lineage is not compared with the live cluster.
	_, stderr, code = e2etest.Etcdha(t,
		e2etest.With(first.Flags(), "snapshot", "verify", "latest", "--live", "--store", store, "--cluster", "default/"+a.Lineage)...)
	if code != 2 || !strings.Contains(stderr, "was restored or recreated after the backup") {
		t.Errorf("exit %d:\n%s", code, stderr)
	}
}
