package capture

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/faultproxy"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

var stories = flag.Int("stories", 1, "number of seeds of TestReportedRecoveryPointIsRestorable_long")

// Two daemons capture a cluster into a store that fails at random, and a second site follows. After each mishap the cluster is
// destroyed, and restore now has to give all that was promised just before.
func TestReportedRecoveryPointIsRestorable_long(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*stories) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			s := newStory(t, seed)
			mishaps := []func(){s.changeKeys, s.changeClock, s.prune, s.deleteBackups, s.restoreEarlier, s.loseManifests}
			for _, i := range s.random.Perm(len(mishaps)) {
				s.untilCaptured()
				s.failRequests(0.05)
				mishaps[i]()
				s.writeSome()
				s.failRequests([]float64{0.05, 0.3, 1}[s.random.IntN(3)])
				s.writeSome()
				s.destroyAndJudge()
			}
			s.untilCaptured()
			if judged := s.destroyAndJudge(); judged < 4 {
				t.Errorf("a sound store has made only %d promises", judged)
			}
		})
	}
}

type story struct {
	*e2etest.Capture // its store is not behind the proxy
	random           *rand.Rand
	server           *s3test.Server
	proxy            *s3test.Proxy
	keys             e2etest.Keyring
	daemons          []host
	follower         host
	site             string // data directory of the follower

	count  int
	writes []write // of the history that the cluster has
}

// host runs a daemon or the follower.
type host struct {
	*e2etest.Process
	socket string
	clock  time.Duration // how far it is off
}

// A write sets the counter to its next number.
type write struct {
	number       int
	acknowledged time.Time
}

const (
	counter   = "/counter"
	storyYAML = `
server: {listen: "unix://%s"}
stores: {s3: {url: %q}}
clusters:
- name: default
  endpoints: %s
  tls: %s
  stores: [s3]
  encryption: {recipients: [%s], signKeyFile: %s, verifyKeyFiles: [%s]}
  capture: true
  captureInterval: 100ms
  jobs: {snapshot: {schedule: "@yearly"}}
`
)

func newStory(t *testing.T, seed uint64) *story {
	s := &story{
		Capture: e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1)),
		random:  rand.New(rand.NewPCG(seed, 0)),
		server:  e2etest.StartS3(t),
		site:    t.TempDir(),
	}
	s.daemons = make([]host, 2)
	s.server.MakeBucket(t, "changes")
	s.Store, s.proxy = s.server.URL("changes", "etcd").String(), s.server.NewProxy(t)
	s.changeKeys()
	return s
}

func (s *story) faultyStore() string {
	return s.proxy.URL("changes", "etcd", "retries=1", "timeout=3s").String()
}

// failRequests lets a share of all requests fail or be slow.
func (s *story) failRequests(share float64) {
	random := rand.New(rand.NewPCG(s.random.Uint64(), 0)) // the proxy holds its lock while it matches
	var faults []faultproxy.Fault
	for _, kind := range faultproxy.Kinds {
		faults = append(faults, faultproxy.Fault{
			Kind:  kind,
			Times: -1,
			Match: func(*http.Request) bool { return random.Float64() < share/float64(len(faultproxy.Kinds)) },
		})
	}
	s.proxy.Plan(faults...)
}

func (s *story) write() int64 {
	s.count++
	revision := s.Put(counter, strconv.Itoa(s.count))
	s.writes = append(s.writes, write{s.count, time.Now()})
	return revision
}

// writeSome writes for up to three seconds.
func (s *story) writeSome() {
	pace := time.NewTicker(20 * time.Millisecond)
	defer pace.Stop()
	for range s.random.IntN(150) {
		s.write()
		<-pace.C
	}
}

// untilCaptured ends the faults, and waits until the capture and the follower have recovered.
func (s *story) untilCaptured() {
	s.proxy.Plan()
	revision := s.write()
	wait.Until(s.T, "the second site has the last write", func(ctx context.Context) error {
		standby, err := replay.FindStandby(ctx, s.site)
		if err != nil {
			return err
		}
		return wait.That(standby != nil && standby.Revision >= revision, "revision %d is not in %+v", revision, standby)
	})
}

func (s *story) restart(h *host, args func() []string) {
	if h.Process != nil {
		h.Kill()
	}
	h.socket = filepath.Join(e2etest.ShortDir(s.T), "s")
	h.Process = startWithClock(s.T, h.clock, args()...)
	wait.Until(s.T, "the process listens", func(context.Context) error {
		_, err := os.Stat(h.socket)
		return err
	})
}

func (s *story) restartDaemons() {
	for i := range s.daemons {
		d := &s.daemons[i]
		s.restart(d, func() []string {
			file := filepath.Join(s.T.TempDir(), "config.yaml")
			e2etest.WriteFile(s.T, file,
				fmt.Sprintf(storyYAML, d.socket, s.faultyStore(), s.EndpointList(), s.TLSKeys(), s.keys.Recipient, s.keys.Sign, s.keys.Verify))
			return e2etest.With([]string{"daemon", "--config", file, "--instance", fmt.Sprint("cp", i)}, e2etest.BriefLease...)
		})
	}
}

// changeKeys gives everybody new keys, and throws the old ones away.
func (s *story) changeKeys() {
	s.T.Log("new keys")
	s.keys = e2etest.NewKeyring(s.T)
	s.SealFlags = []string{"--encrypt-to", s.keys.Recipient, "--sign-key", s.keys.Sign}
	s.OpenFlags = []string{"--identity", s.keys.Identity, "--verify-key", s.keys.Verify}
	s.restartDaemons()
	s.restart(&s.follower, func() []string {
		return e2etest.With([]string{"restore", "follow", "--data-dir", s.site, "--store", s.faultyStore(),
			"--listen", "unix://" + s.follower.socket}, s.OpenFlags...)
	})
}

// changeClock sets the clocks of the daemons back.
func (s *story) changeClock() {
	back := time.Duration(1+s.random.IntN(5)) * time.Second
	s.T.Log("the clocks go back by", back)
	for i := range s.daemons {
		s.daemons[i].clock = -back
	}
	s.restartDaemons()
}

// try runs a command through the proxy. It may fail.
func (s *story) try(args ...string) {
	_, stderr, code := e2etest.Etcdha(s.T, slices.Concat(s.Flags(), args, []string{"--store", s.faultyStore()})...)
	s.T.Logf("%s: exit %d\n%s", args[:2], code, stderr)
}

func (s *story) trySave() { s.try(e2etest.With([]string{"snapshot", "save"}, s.SealFlags...)...) }

func (s *story) prune() {
	s.trySave()
	s.try("snapshot", "prune", "--keep-last=1", "--keep-moments=0", "--apply")
}

// loseManifests takes a backup while the store does not return the newest manifest.
func (s *story) loseManifests() {
	s.trySave()
	s.proxy.Plan(faultproxy.Fault{Kind: faultproxy.SlowDown, Times: 2, Match: func(r *http.Request) bool {
		return r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "manifest.json")
	}})
	s.trySave()
}

// deleteBackups waits for the next backup: nobody can know of a deletion before the next listing.
func (s *story) deleteBackups() {
	s.T.Log("all backups are deleted")
	for _, o := range s.server.Objects(s.T, "changes") {
		if strings.Contains(*o.Key, "/snapshots/") {
			if _, err := s.server.Client().DeleteObject(s.T.Context(), &s3.DeleteObjectInput{Bucket: new("changes"), Key: o.Key}); err != nil {
				s.T.Fatal(err)
			}
		}
	}
	wait.Until(s.T, "the capture takes a backup", func(context.Context) error {
		return wait.That(len(e2etest.BackupIDs(s.T, s.Store)) > 0, "the store has none")
	})
}

// restoreEarlier gives up some writes, which a backup has as well.
func (s *story) restoreEarlier() {
	revision, kept := s.write(), len(s.writes)
	s.T.Log("back to revision", revision)
	s.writeSome()
	s.untilCaptured()
	s.trySave()
	m, restored := s.Members[0], filepath.Join(s.T.TempDir(), "data")
	e2etest.MustEtcdha(s.T, s.ReadArgs(e2etest.With(s.Flags(), "restore", "--rev", fmt.Sprint(revision),
		"--bump-revision=1000000000", "--mark-compacted", "--data-dir", restored,
		"--name", m.Name, "--initial-cluster", s.InitialCluster(), "--initial-advertise-peer-urls", m.PeerURL)...)...)
	s.KillMember(m)
	e2etest.MustRun(s.T, "rm", "-r", m.DataDir)
	e2etest.MustRun(s.T, "mv", restored, m.DataDir)
	s.writes = s.writes[:kept]
	(&changer{Capture: s.Capture}).restart(m)
}
