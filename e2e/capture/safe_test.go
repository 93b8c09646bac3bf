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
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/faultproxy"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

var (
	firstBreak = flag.Uint64("first-break", 0, "first of the seeds of TestSafeIsEarned_long")
	breakCount = flag.Int("breaks", 1, "number of things that each seed of TestSafeIsEarned_long breaks")
)

// breaks lists what can be broken. Each function returns its repair.
var breaks = []struct {
	name  string
	apply func(*safeStory) (repair func())
}{
	{"the store refuses uploads", refusing(http.MethodPut, "")},
	{"the store refuses new backups", refusing(http.MethodPut, "/snapshots/")},
	{"the store refuses downloads of backups", refusing(http.MethodGet, "/db.zst")},
	{"the store refuses captured changes", refusing(http.MethodPut, "/log/")},
	{"the store hangs", (*safeStory).stallStore},
	{"the store is gone", (*safeStory).loseBucket},
	{"the signing key is gone", (*safeStory).loseSignKey},
	{"the private key is another one", (*safeStory).replaceIdentity},
	{"the member is frozen", (*safeStory).freezeMember},
	{"the member has an alarm", (*safeStory).raiseAlarm},
	{"one daemon is frozen", (*safeStory).freezeActiveDaemon},
	{"all daemons are killed", (*safeStory).killDaemons},
}

// Two daemons protect a cluster, and one thing at a time breaks. If status, a page or a metric still says "safe" after 90 seconds, a
// new backup must be possible, and restore now must have the newest writes. Each seed begins with another break.
func TestSafeIsEarned_long(t *testing.T) {
	t.Parallel()
	var seeds sync.WaitGroup // they wait for minutes, so all run at once, whatever -parallel says
	for i := range breaks {
		seeds.Go(func() {
			seed := *firstBreak + uint64(i)
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				s := newSafeStory(t, seed)
				s.untilSafe()

				next := breaks[i]
				for range *breakCount {
					s.writeFor(time.Duration(s.random.IntN(10)) * time.Second)
					t.Log(next.name)
					repair := next.apply(s)
					s.writeFor(noticeLimit)
					s.checkClaims()

					repair()
					s.untilSafe()
					next = breaks[s.random.IntN(len(breaks))]
				}
			})
		})
	}
	seeds.Wait()
}

// safeStory is a story with one member, and a bucket behind a proxy.
type safeStory struct {
	*story
	member    *member
	config    string          // for commands; each daemon has a copy with its own socket
	recovery  e2etest.Keyring // the key that restores
	isStopped []bool          // for each daemon, whether it cannot answer
}

const safeYAML = `
stores: {s3: {url: %q}}
clusters:
- name: default
  endpoints: [%q]
  tls: {insecureTransport: true}
  stores: [s3]
  encryption: {recipients: [%s, %s], identityFiles: [%s], signKeyFile: %s, verifyKeyFiles: [%s]}
  capture: true
  jobs: {snapshot: {schedule: "@every 1m"}, verify: {schedule: "@yearly"}}
`

func newSafeStory(t *testing.T, seed uint64) *safeStory {
	s := &safeStory{
		story:  &story{random: rand.New(rand.NewPCG(seed, 2)), server: e2etest.StartS3(t), keys: e2etest.NewKeyring(t), daemons: make([]host, 2)},
		member: newMember(t), recovery: e2etest.NewKeyring(t), config: filepath.Join(t.TempDir(), "config.yaml"),
	}
	s.server.MakeBucket(t, "changes")
	s.proxy = s.server.NewProxy(t)
	s.Capture = &e2etest.Capture{T: t, Cluster: &e2etest.Cluster{Client: s.member.start()}, Store: s.proxy.URL("changes", "etcd").String()}

	e2etest.WriteFile(t, s.config, fmt.Sprintf(safeYAML,
		s.Store, s.member.client, s.recovery.Recipient, s.keys.Recipient, s.keys.Identity, s.keys.Sign, s.keys.Verify))
	s.write()
	e2etest.MustEtcdha(t, "snapshot", "save", "--config", s.config)
	s.startDaemons()
	return s
}

func (s *safeStory) startDaemons() {
	s.isStopped = make([]bool, len(s.daemons))
	for i := range s.daemons {
		d := &s.daemons[i]
		s.restart(d, func() []string {
			file := filepath.Join(s.T.TempDir(), "config.yaml")
			e2etest.WriteFile(s.T, file, fmt.Sprintf("server: {listen: \"unix://%s\"}%s", d.socket, e2etest.ReadFile(s.T, s.config)))
			return []string{"daemon", "--config", file, "--instance", fmt.Sprint("cp", i)}
		})
	}
}

// writeFor writes once a second, and notes the writes that the member acknowledges.
func (s *safeStory) writeFor(length time.Duration) {
	pace := time.NewTicker(time.Second)
	defer pace.Stop()

	for end := time.Now().Add(length); time.Now().Before(end); <-pace.C {
		s.count++
		ctx, cancel := context.WithTimeout(s.T.Context(), time.Second)
		if _, err := s.Client.Put(ctx, counter, fmt.Sprint(s.count)); err == nil {
			s.writes = append(s.writes, write{s.count, time.Now()})
		}
		cancel()
	}
}

// sayingSafe returns the outputs that say "safe", and the number of all outputs. A daemon that does not run says nothing.
func (s *safeStory) sayingSafe() (safe []string, all int) {
	add := func(who string, isSafe bool, output string) {
		all++
		if isSafe {
			safe = append(safe, who)
		} else if output != "" {
			s.T.Logf("%s: %s", who, output)
		}
	}

	for i, d := range s.daemons {
		if !s.isStopped[i] {
			page, metrics := e2etest.GetFromSocket(s.T, d.socket, "/cluster/default"), e2etest.GetFromSocket(s.T, d.socket, "/metrics")
			add(fmt.Sprint("page ", i), strings.Contains(page, `id="verdict"><span class="mark safe"`), "")
			add(fmt.Sprint("metric ", i), strings.Contains(metrics, `etcdha_cluster_verdict{cluster="default",level="safe"} 1`), "")
		}
	}

	stdout, stderr, code := e2etest.Etcdha(s.T, "status", "--config", s.config)
	add("status", code == 0, stdout+stderr)
	return safe, all
}

// captureDelay is how long a write may take to reach the store on a busy machine.
const captureDelay = 15 * time.Second

// tryRestoreAndSave returns an error unless restore now has the writes from before a time, and a new backup can be taken.
func (s *safeStory) tryRestoreAndSave(before time.Time) error {
	dir := s.T.TempDir()
	defer func() { _ = os.RemoveAll(dir) }() // each WAL takes 64 MB

	_, stderr, code := e2etest.Etcdha(s.T, "restore", "now", "--data-dir", dir, "--store", s.Store, "--identity", s.recovery.Identity,
		"--verify-key", s.keys.Verify, "--endpoints", "unix://"+dir+"/none", "--command-timeout=100ms", "--dial-timeout=100ms")
	if code != 0 {
		return fmt.Errorf("restore now: exit code %d\n%s", code, stderr)
	}

	restored := s.counterIn(dir)
	if i := slices.IndexFunc(s.writes, func(w write) bool { return w.number > restored }); i >= 0 && s.writes[i].acknowledged.Before(before) {
		return fmt.Errorf("restore now lacks the writes of the last %s", time.Since(s.writes[i].acknowledged))
	}

	if _, stderr, code := e2etest.Etcdha(s.T, "snapshot", "save", "--config", s.config); code != 0 {
		return fmt.Errorf("snapshot save: exit code %d\n%s", code, stderr)
	}
	return nil
}

func (s *safeStory) checkClaims() {
	asked := time.Now()
	safe, _ := s.sayingSafe()
	s.T.Logf("these say safe: %q", safe)
	if len(safe) == 0 {
		return
	}

	if err := s.tryRestoreAndSave(asked.Add(-captureDelay)); err != nil {
		s.T.Errorf("%q say safe, but %v", safe, err)
	}
}

// untilSafe waits until every output says "safe", and checks that this is true. Without it, a verdict that is never safe would pass.
func (s *safeStory) untilSafe() {
	const limit = 3 * time.Minute // for the next attempt of a job, and an observation after it
	for began := time.Now(); ; s.writeFor(5 * time.Second) {
		asked := time.Now()
		safe, all := s.sayingSafe()
		if len(safe) == all {
			wait.Until(s.T, "a restore and a backup work", func(context.Context) error { return s.tryRestoreAndSave(asked) })
			return
		}
		if asked.Sub(began) > limit {
			s.T.Fatalf("only %q say safe after %s", safe, limit)
		}
	}
}

// refusing returns a break in which the store refuses the requests with a method, and with a part of their path.
func refusing(method, part string) func(*safeStory) func() {
	return func(s *safeStory) func() {
		s.proxy.Imitate(func(r *http.Request) (status int, code string) {
			if r.Method == method && strings.Contains(r.URL.Path, part) {
				return http.StatusForbidden, "AccessDenied"
			}
			return 0, ""
		}, nil)
		return func() { s.proxy.Imitate(nil, nil) }
	}
}

func (s *safeStory) stallStore() func() {
	s.proxy.Plan(faultproxy.Fault{Kind: faultproxy.Stall, Times: -1})
	return func() { s.proxy.Plan() }
}

func (s *safeStory) loseBucket() func() {
	s.proxy.Imitate(func(*http.Request) (status int, code string) { return http.StatusNotFound, "NoSuchBucket" }, nil)
	return func() { s.proxy.Imitate(nil, nil) }
}

func (s *safeStory) loseSignKey() func() {
	expect.NoError(s.T, os.Rename(s.keys.Sign, s.keys.Sign+".away"))
	return func() { expect.NoError(s.T, os.Rename(s.keys.Sign+".away", s.keys.Sign)) }
}

func (s *safeStory) replaceIdentity() func() {
	right := string(e2etest.ReadFile(s.T, s.keys.Identity))
	e2etest.WriteFile(s.T, s.keys.Identity, string(e2etest.ReadFile(s.T, e2etest.NewKeyring(s.T).Identity)))
	return func() { e2etest.WriteFile(s.T, s.keys.Identity, right) }
}

func (s *safeStory) freezeMember() func() {
	expect.NoError(s.T, s.member.process.Process.Signal(syscall.SIGSTOP))
	return func() { expect.NoError(s.T, s.member.process.Process.Signal(syscall.SIGCONT)) }
}

func (s *safeStory) raiseAlarm() func() {
	list, err := s.Client.MemberList(s.T.Context())
	expect.NoError(s.T, err)

	send := func(action pb.AlarmRequest_AlarmAction) {
		request := &pb.AlarmRequest{Action: action, MemberID: list.Members[0].ID, Alarm: pb.AlarmType_NOSPACE}
		_, err := pb.NewMaintenanceClient(s.Client.ActiveConnection()).Alarm(s.T.Context(), request)
		expect.NoError(s.T, err)
	}
	send(pb.AlarmRequest_ACTIVATE)
	return func() { send(pb.AlarmRequest_DEACTIVATE) }
}

func (s *safeStory) freezeActiveDaemon() func() {
	stdout, _, _ := e2etest.Etcdha(s.T, "status", "--config", s.config, "-w", "json")
	active := 0
	if strings.Contains(stdout, `"active":"cp1`) {
		active = 1
	}

	process := s.daemons[active].Cmd.Process
	expect.NoError(s.T, process.Signal(syscall.SIGSTOP))
	s.isStopped[active] = true
	return func() {
		expect.NoError(s.T, process.Signal(syscall.SIGCONT))
		s.isStopped[active] = false
	}
}

func (s *safeStory) killDaemons() func() {
	for i, d := range s.daemons {
		d.Kill()
		s.isStopped[i] = true
	}
	return s.startDaemons
}
