package capture

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// lockedStore is a capture into a bucket with versions and locks, and somebody else with its credentials.
type lockedStore struct {
	*e2etest.Capture
	server *s3test.Server
}

func newLockedStore(t *testing.T) *lockedStore {
	s := &lockedStore{e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1)), e2etest.StartS3(t)}
	s.server.MakeLockBucket(t, "locked")
	s.lockFor("1h")
	return s
}

func (s *lockedStore) lockFor(duration string) {
	s.Store = s.server.URL("locked", "etcd", "lock-mode=COMPLIANCE", "lock-for="+duration).String()
}

func (s *lockedStore) keys(part string) (keys []string) {
	for _, o := range s.server.Objects(s.T, "locked") {
		if strings.Contains(*o.Key, part) {
			keys = append(keys, *o.Key)
		}
	}
	return keys
}

// tamper overwrites each object, deletes it, or does both.
func (s *lockedStore) tamper(rnd *rand.Rand, keys []string) {
	client := s.server.Client()
	for _, key := range keys {
		var putErr, deleteErr error
		how := rnd.IntN(3)
		if how != 0 {
			_, putErr = client.PutObject(s.T.Context(), &s3.PutObjectInput{Bucket: new("locked"), Key: &key, Body: strings.NewReader("pay")})
		}
		if how != 1 {
			_, deleteErr = client.DeleteObject(s.T.Context(), &s3.DeleteObjectInput{Bucket: new("locked"), Key: &key})
		}
		if err := cmp.Or(putErr, deleteErr); err != nil {
			s.T.Fatal(err)
		}
	}
}

func (s *lockedStore) writeUntilMerged() {
	wait.Until(s.T, "segments were merged", func(context.Context) error {
		s.Put("/counter", time.Now().String())
		return wait.That(len(s.keys("/log/000000000001-")) > 0, "%d objects", len(s.keys("/log/")))
	})
}

func (s *lockedStore) config(more string) string {
	return fmt.Sprintf(`stores: {main: {url: %q}}
clusters:
- name: default
  endpoints: %s
  tls: %s
  stores: [main]
  encryption: {recipients: [%s]}
`, s.Store, s.EndpointList(), s.TLSKeys(), s.SealFlags[1]) + more
}

func TestAStolenCredential_long(t *testing.T) {
	t.Parallel()
	s, socket, rnd := newLockedStore(t), filepath.Join(e2etest.ShortDir(t), "s"), rand.New(rand.NewPCG(1, 0))
	d := e2etest.StartDaemon(t, "a", s.config(`  capture: true
  captureInterval: 100ms
  jobs: {snapshot: {schedule: "@yearly"}, prune: {schedule: "@every 5s"}}
  keep: {last: 10, moments: 1d}
server: {listen: "unix://`+socket+`"}
`), e2etest.BriefLease...)
	shows := func(path, text string) {
		t.Helper()
		wait.Until(t, path+" has "+text, func(context.Context) error {
			answer := e2etest.GetFromSocket(t, socket, path)
			return wait.That(strings.Contains(answer, text), "%s", d.LastLines())
		})
	}
	wait.Until(t, "the daemon captures", d.Saying("msg=capturing"))
	s.writeUntilMerged()
	s.Save()
	shows("/cluster/default", "newest change seen locked")
	shows("/metrics", `etcdha_store_tampered_backups{cluster="default",store="main"} 0`)

	_ = d.Cmd.Process.Signal(syscall.SIGSTOP) // so that it sees all of the attack at once
	s.tamper(rnd, s.keys(""))
	_ = d.Cmd.Process.Signal(syscall.SIGCONT)
	shows("/cluster/default", "locked backups were")
	if e2etest.HasMetric(e2etest.GetFromSocket(t, socket, "/metrics"),
		`etcdha_store_tampered_backups{cluster="default",store="main"} 0`) == nil {
		t.Error("the metric shows no tampering")
	}
	wait.Until(t, "the capture notices it", d.Saying("captured changes were deleted or overwritten"))
	s.PutStored("/story", "after the attack")
	d.Kill()
	s.tamper(rnd, s.keys(""))

	client, out := e2etest.RestoreAndServe(t, filepath.Join(t.TempDir(), "etcd"), s.ReadArgs("restore", "now")...)
	e2etest.ExpectAll(t, out, "locked backups were", "captured changes were deleted or overwritten")
	if got := e2etest.AllKeys(t, client)["/story"]; got != "after the attack" {
		t.Errorf("/story is %q", got)
	}
	e2etest.ExpectAll(t, e2etest.MustEtcdha(t, s.ReadArgs("snapshot", "list")...), ", locked until ")
	e2etest.MustEtcdha(t, s.ReadArgs("audit", "--only", "backup-recent")...)
	s.ExpectFailure(11, []string{"snapshot", "hold", "latest"}, "exists only as an old object version")
	copies := filepath.Join(t.TempDir(), "copies")
	e2etest.MustEtcdha(t, s.ReadArgs("snapshot", "copy", "--all", "--to", copies)...)
	e2etest.MustEtcdha(t, e2etest.With(s.OpenFlags, "snapshot", "verify", "latest", "--store", copies)...)
}

// Whichever objects are hidden, the newest moment equals the cluster. At first, only changes are.
func TestRandomTampering_long(t *testing.T) {
	t.Parallel()
	s, rnd := newLockedStore(t), rand.New(rand.NewPCG(2, 0))
	s.Start("--interval=100ms")
	s.writeUntilMerged()
	s.Stop()
	want := s.Live()
	for _, part := range []string{"/log/", "/log/", "", "", "", "", "/snapshots/"} {
		s.tamper(rnd, slices.DeleteFunc(s.keys(part), func(string) bool { return rnd.IntN(3) == 0 }))
		if difference := s.Get("now").Differs(want, 0); difference != "" {
			t.Fatal(difference)
		}
	}
}

// A pruned backup is no attack, and can be brought back. Only what the policy keeps gets a longer lock.
func TestLocksFollowRetention_long(t *testing.T) {
	t.Parallel()
	s := newLockedStore(t)
	s.Store = s.server.URL("locked", "etcd").String()
	for range 3 {
		s.Put("/a", "b")
		s.Save()
		s.lockFor("1h")
	}
	pruned := path.Base(path.Dir(s.keys("manifest")[0]))
	s.lockFor("3d")
	file := filepath.Join(t.TempDir(), "config.yaml")
	e2etest.WriteFile(t, file, s.config("  extendLocks: true\n  keep: {last: 1}\n  jobs: {prune: {schedule: '@daily'}}\n"))
	e2etest.ExpectAll(t, e2etest.MustEtcdha(t, "daemon", "--config", file, "--once", "prune", "--leader-elect=false"),
		"1 backup removed, 2 left, 1 lock extended")
	for i, key := range s.keys("/snapshots/") {
		object, err := s.server.Client().HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: new("locked"), Key: &key})
		if isKept := i >= 2; err != nil || time.Until(*object.ObjectLockRetainUntilDate) > 48*time.Hour != isKept {
			t.Errorf("%s: %+v, %v", key, object, err)
		}
	}
	if stdout, stderr, _ := e2etest.Etcdha(t, s.ReadArgs("snapshot", "list")...); strings.Contains(stdout, pruned) || stderr != "" {
		t.Errorf("%s%s", stdout, stderr)
	}
	s.ExpectFailure(0, []string{"snapshot", "copy", pruned, "--deleted", "--to", t.TempDir()}, "1 backup was deleted at ")

	s.tamper(rand.New(rand.NewPCG(3, 0)), s.keys("/snapshots/"))
	out := e2etest.MustEtcdha(t, "daemon", "--config", file, "--once", "prune", "--leader-elect=false")
	if strings.Contains(out, "1 lock extended") {
		t.Errorf("the version of the attacker was locked: %s", out)
	}

	proxy := s.server.NewProxy(t)
	proxy.Imitate(func(r *http.Request) (int, string) {
		if r.URL.Query().Has("versions") {
			return http.StatusForbidden, "AccessDenied"
		}
		return 0, ""
	}, nil)
	s.Store = proxy.URL("locked", "other").String()
	s.ExpectFailure(0, []string{"snapshot", "list"}, "s3:ListBucketVersions")
}

// A prune removes only the changes without a lock, and no reader takes that for an attack.
func TestAPruneKeepsLockedChanges_long(t *testing.T) {
	t.Parallel()
	s := newLockedStore(t)
	s.Store = s.server.URL("locked", "etcd").String()
	s.Start()
	s.PutStored("/a", "not locked")
	s.PutStored("/b", "not locked")
	s.Stop()
	unlocked := len(s.keys("/log/"))

	s.lockFor("1h")
	s.Start()
	for i := range 4 {
		s.PutStored("/a", fmt.Sprint(i))
		s.Save()
	}
	s.Stop()

	before := s.keys("/log/")
	e2etest.MustEtcdha(t, s.ReadArgs("snapshot", "prune", "--keep-last=1", "--keep-moments=0", "--apply")...)
	if after := s.keys("/log/"); slices.Contains(after, before[0]) || !slices.Contains(after, before[unlocked]) {
		t.Errorf("of %q, %q are left", before, after)
	}
	if _, stderr, code := e2etest.Etcdha(t, s.ReadArgs("snapshot", "verify", "now")...); code != 0 || strings.Contains(stderr, "deleted") {
		t.Error(stderr)
	}
}

// Without --cluster, the only visible cluster of a store must not take the place of a hidden one.
func TestVisibleClusterDoesNotReplaceAHiddenOne_long(t *testing.T) {
	t.Parallel()
	s := newLockedStore(t)
	s.Put("/a", "ours")
	s.Save()
	s.Put("/a", "theirs")
	e2etest.MustEtcdha(t, s.WriteArgs("snapshot", "save", "--cluster=other")...)
	for _, key := range s.keys("/default/") {
		if _, err := s.server.Client().DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: new("locked"), Key: &key}); err != nil {
			t.Fatal(err)
		}
	}
	if got := s.Get("latest").Value(t, "/a"); got != "ours" {
		t.Errorf("/a is %q", got)
	}
}
