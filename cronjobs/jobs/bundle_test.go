package jobs

import (
	"bytes"
	"io"
	"math/rand/v2"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// bucketWorld is a world whose only store is the bucket "backups" of a real server.
type bucketWorld struct {
	*world
	server *s3test.Server
	proxy  *s3test.Proxy
}

func newBucketWorld(t *testing.T, settings ...string) *bucketWorld {
	w := &bucketWorld{world: newWorld(t, 1), server: s3test.Start(t, need.Built(t, "versitygw"))}
	for _, pair := range s3test.Env() { // without the keys
		name, value, _ := strings.Cut(pair, "=")
		if strings.Contains(name, "KEY") {
			value = ""
		}
		t.Setenv(name, value)
	}
	w.proxy = w.server.NewProxy(t)
	w.config.Encryption.AllowsPlain = true
	w.config.Stores = []config.Store{{
		Name: "s3", URL: w.proxy.URL("backups", "etcd", settings...).String(),
		Credentials: map[string]config.Secret{
			"accessKey": config.Secret(w.server.AccessKey),
			"secretKey": config.Secret(w.server.SecretKey),
		},
	}}
	return w
}

func (w *bucketWorld) keys(part string) (keys []string) {
	for _, o := range w.server.Objects(w, "backups") {
		if strings.Contains(*o.Key, part) {
			keys = append(keys, *o.Key)
		}
	}
	return keys
}

func (w *bucketWorld) overwrite(key string, content []byte) {
	_, err := w.server.Client().PutObject(w.Context(), &s3.PutObjectInput{Bucket: new("backups"), Key: &key, Body: bytes.NewReader(content)})
	w.must(err)
}

func (w *bucketWorld) remove(key string) {
	_, err := w.server.Client().DeleteObject(w.Context(), &s3.DeleteObjectInput{Bucket: new("backups"), Key: &key})
	w.must(err)
}

// seeAnew returns what a process sees at its start, and the number of its requests.
func (w *bucketWorld) seeAnew() (status.Store, int) {
	worker, before := w.worker(), len(w.proxy.Requests())
	s := worker.observeStore(w.Context(), worker.configured[0])
	s.Read = time.Time{}
	return s, len(w.proxy.Requests()) - before
}

// Whatever happens to the backups or to the bundle, a process sees the same with it as without it.
func TestABundleChangesOnlyTheRequests(t *testing.T) {
	rounds.FullOnly(t)
	w := newBucketWorld(t)
	w.server.MakeBucket(t, "backups")
	w.save(24)
	w.remove(w.keys("/jobs/bundle/")[0])
	w.mustDo(jobname.Verify, w.slot())
	s, requests := w.seeAnew()
	if len(s.Backups) != 24 {
		t.Fatalf("got %d backups, want 24: %+v", len(s.Backups), s.Backups)
	}
	if got := s.Backups[0].Rung; got != status.Verified {
		t.Fatalf("got the rung %v, want %v", got, status.Verified)
	}
	const alwaysRead = 2 // the newest backups, whose records never come from the bundle
	const ofNewest = 2   // its manifest, and the first byte of its data
	if want := 3 + 2 + 2*alwaysRead + ofNewest; requests != want {
		t.Fatalf("got %d requests, want %d", requests, want)
	}
	key := w.keys("/jobs/bundle/")[0]
	stored, err := w.openStore("s3").Store.Open(t.Context(), strings.TrimPrefix(key, "etcd/"))
	w.must(err)
	defer stored.Close()
	packed, err := io.ReadAll(stored)
	w.must(err)

	random, backups := rand.New(rand.NewPCG(3, 4)), w.backups("s3")
	for round, i := range random.Perm(len(backups))[:8] {
		switch b := backups[i]; round % 4 {
		case 0:
			w.remove(w.keys(b.ID + "/manifest.json")[0])
		case 1:
			w.overwrite(w.keys(b.ID + "/manifest.json")[0], []byte("{}"))
		case 2:
			w.remove(w.keys(b.ID + "/reports/")[0])
		case 3:
			failed := snapshot.Checks{{Name: snapshot.RungStructure, Verdict: snapshot.Mismatch}}
			w.must(w.openStore("s3").AddReport(t.Context(), b, snapshot.Report{Kind: snapshot.ReportVerification, Time: w.slot(), Checks: failed}))
		}
		w.remove(key)
		want, _ := w.seeAnew()
		flipped := bytes.Clone(packed)
		flipped[random.IntN(len(packed))] ^= 1
		for name, content := range map[string][]byte{"sound": packed, "flipped": flipped, "cut": packed[:random.IntN(len(packed))]} {
			w.overwrite(key, content)
			if got, _ := w.seeAnew(); !cmp.Equal(want, got, exactTimes) {
				t.Errorf("round %d, %s bundle (-without +with):\n%s", round, name, cmp.Diff(want, got, exactTimes))
			}
		}
	}
	w.overwrite(path.Dir(key)+"/20200101T000000Z.tar.zst", packed)
	w.save(1)
	if left := w.keys("/jobs/bundle/"); len(left) != 1 {
		t.Errorf("bundles after the next backup: %q", left)
	}
}

// With a budget, tampering with a recent backup is seen as soon as without one, and with an older one at the next complete listing.
func TestBudgetedListingsShowTampering(t *testing.T) {
	rounds.FullOnly(t)
	w := newBucketWorld(t, "lock-mode=GOVERNANCE", "lock-for=30d")
	w.server.MakeLockBucket(t, "backups")
	w.config.Budget.List = 1
	ids := w.save(9)
	w.advance(48 * time.Hour)
	ids = append(ids, w.save(1)...)
	worker := w.worker()
	after := func(d time.Duration, tampered int) {
		t.Helper()
		w.advance(d)
		if s := worker.observeStore(t.Context(), worker.configured[0]); s.Tampering.Backups != tampered || len(s.Backups) != len(ids) {
			t.Errorf("%d backups, %+v; want %d tampered: %s", len(s.Backups), s.Tampering, tampered, s.Err)
		}
	}
	after(0, 0)
	w.remove(w.keys(ids[0] + "/manifest.json")[0])
	after(5*time.Minute, 0)
	after(5*time.Minute, 1)
	w.overwrite(w.keys(ids[9] + "/db.zst")[0], []byte("ransom"))
	after(5*time.Minute, 2)

	// The budget of a verification goes to what keep keeps, and not to what only its lock does.
	w.config.Budget.Verify = 1
	w.mustDo(jobname.VerifySample, w.slot())
	if reports := w.keys("/reports/"); len(reports) != 2 || !strings.Contains(reports[0], ids[8]) {
		t.Errorf("reports %q, want those of %q", reports, ids[8:])
	}
}
