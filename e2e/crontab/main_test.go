package crontab

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/cmd/etcdha/command"
	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/snapshot"
)

// The commands run in this process, so snapshot save starts this binary as its guard. The guard must not run the tests: it is
// killed after the save, and their etcd would remain.
func TestMain(m *testing.M) {
	if slices.Contains(os.Args, cmdline.SnapshotGuard) {
		snapshot.GuardConnection(os.Stdin)
		return
	}
	e2etest.Main(m)
}

const day = 24 * time.Hour

// A site is a cluster of one member, its store and its clock.
type site struct {
	*testing.T
	random     *rand.Rand
	dir, store string
	now        time.Time
	member     *member
	writes     int
	prefix     string      // of all keys
	ca         *pkitest.CA // of all members
	scheduled  []backup    // of all nights

	afterNight func()

	pruneOutput string // of the last night
	isCapturing bool
	segments    [][]string // the files of the logs before each day with a capture
}

const nowhere = "http://127.0.0.1:1"

// newSite returns a site with the keys of Kubernetes.
func newSite(t *testing.T, seed uint64) *site { return newSiteWith(t, seed, "/registry") }

// newPlainSite returns a site without Kubernetes. Its db is too large for a sample of keys, so that a copy cannot be told by its content.
func newPlainSite(t *testing.T, seed uint64) *site {
	s := newSiteWith(t, seed, "/app")
	for i := range 17 {
		_, err := s.member.Put(s.Context(), fmt.Sprint("/app/large/", i), strings.Repeat("x", 1<<20))
		s.check(err)
	}
	return s
}

func newSiteWith(t *testing.T, seed uint64, prefix string) *site {
	s := &site{T: t, random: rand.New(rand.NewPCG(seed, 0)), dir: t.TempDir(), prefix: prefix, ca: pkitest.New(t), afterNight: func() {}}
	s.now = time.Date(2020, 1, 1, 2, 0, 0, 0, time.UTC)
	s.store = filepath.Join(s.dir, "store")
	cmdline.Now = func() time.Time { return s.now }
	t.Setenv("ETCDHA_CONFIG", os.DevNull)
	t.Setenv("ETCDHA_ENDPOINTS", nowhere) // only a line with --endpoints reaches etcd
	s.member = s.newMember()
	s.start(s.member)
	s.createJobs()
	return s
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatalf("on %s: %v", s.now.Format(time.DateTime), err)
	}
}

// run runs a line of etcdha, and returns all that it has printed.
func (s *site) run(format string, args ...any) (string, error) {
	file, err := os.Create(filepath.Join(s.dir, "output"))
	s.check(err)
	defer file.Close()
	stdout, stderr := os.Stdout, os.Stderr
	os.Stdout, os.Stderr = file, file
	line := fmt.Sprintf(format, args...)
	err = command.Run(s.Context(), strings.Fields(line), "test")
	os.Stdout, os.Stderr, s.now = stdout, stderr, s.now.Add(time.Second)
	out := string(e2etest.ReadFile(s.T, file.Name())) + fail.Hint(err).Text
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", line, err, out)
	}
	return out, err
}

func (s *site) must(format string, args ...any) string {
	s.Helper()
	out, err := s.run(format, args...)
	s.check(err)
	return out
}

// printedLine returns the first command in some output that begins with these words.
func (s *site) printedLine(out, words string) string {
	s.Helper()
	line := regexp.MustCompile(regexp.QuoteMeta(words) + `[^"\n]*`).FindString(out)
	if line == "" {
		s.check(fmt.Errorf("%q is not in the output:\n%s", words, out))
	}
	return line
}

// A backup has a key that no earlier backup has.
type backup struct{ id, key, output string }

// save does the work of a day, and takes a backup.
func (s *site) save(m *member, flags ...string) backup {
	s.Helper()
	key := s.work(m)
	second := s.now.Format("20060102T150405Z")
	out := s.must("etcdha snapshot save --store %s --endpoints %s --quiet %s", s.store, m.url, strings.Join(flags, " "))
	return backup{filepath.Base(s.find("snapshots/" + second + "*")[0]), key, out}
}

const pruneLine = "etcdha snapshot prune --keep-last 3 --apply --store %s"

// night runs both lines of the crontab.
func (s *site) night(m *member) backup {
	s.Helper()
	s.now = s.now.Truncate(day).Add(day + 2*time.Hour + time.Duration(s.random.IntN(60))*time.Second)
	b := s.save(m)
	s.scheduled = append(s.scheduled, b)
	s.pruneOutput = s.must(pruneLine+" --quiet", s.store)
	s.afterNight()
	return b
}

// find returns the paths in all lineages that match.
func (s *site) find(pattern string) []string {
	found, err := filepath.Glob(filepath.Join(s.store, "*/*", pattern))
	s.check(err)
	return found
}

func (s *site) backups() int { return len(s.find("snapshots/*/manifest.json")) }

func (s *site) restoreLatest() (string, error) {
	return s.run("etcdha restore latest --store %s --data-dir %s/restored", s.store, s.dir)
}

func (s *site) has(b backup) bool { return len(s.find("snapshots/"+b.id+"/manifest.json")) == 1 }

// hasRestored reports whether the last restore has given a backup, and removes its result.
func (s *site) hasRestored(b backup) bool { return s.restoredKeys()[b.key] }

// expectRestored checks that a restore, which returned out and err, has given the backup want.
func (s *site) expectRestored(want backup, out string, err error) {
	s.Helper()
	if err != nil {
		s.Errorf("the restore has failed: %v\n%s", err, out)
	} else if !s.hasRestored(want) {
		s.Errorf("the restore has not given the backup %s:\n%s", want.id, out)
	}
}

// restoredKeys returns the keys of the last restore, and removes its result.
func (s *site) restoredKeys() map[string]bool {
	keys := e2etest.KeysIn(s.T, s.dir+"/restored/member/snap/db")
	s.check(os.RemoveAll(s.dir + "/restored"))
	return keys
}

type member struct {
	*clientv3.Client
	name, dir, url, peer string
	secureURL            string // a second client URL, with TLS
	process              *exec.Cmd
}

func (s *site) address() string { return "http://" + e2etest.FreeAddress(s.T) }

func (s *site) newMember() *member {
	m := &member{name: fmt.Sprint("m", s.writes), dir: filepath.Join(s.TempDir(), "data"), peer: s.address()}
	s.giveAddress(m)
	return m
}

// giveAddress gives a member new client URLs.
func (s *site) giveAddress(m *member) {
	m.url = s.address()
	m.secureURL = "https://" + e2etest.FreeAddress(s.T)
}

// flags are for etcd and for a restore.
func (m *member) flags() []string {
	return []string{"--name", m.name, "--data-dir", m.dir, "--initial-cluster", m.name + "=" + m.peer, "--initial-advertise-peer-urls", m.peer}
}

func (s *site) start(m *member, flags ...string) {
	s.launch(m, flags...)
	s.connect(m)
}

// launch does not wait until the member serves.
func (s *site) launch(m *member, flags ...string) {
	cert, key := s.ca.Issue(s.T, m.name)
	urls := m.url + "," + m.secureURL

	m.process = e2etest.StartEtcd(s.T, filepath.Dir(m.dir), e2etest.With(m.flags(), append(flags, "--strict-reconfig-check=false",
		"--listen-client-urls", urls, "--advertise-client-urls", urls, "--listen-peer-urls", m.peer, "--cert-file", cert, "--key-file", key)...))
}

func (s *site) connect(m *member) {
	e2etest.UntilHealthy(s.T, m.url)
	m.Client = e2etest.Connect(s.T, m.url)
}

func (m *member) stop() { _, _, _ = m.Close(), m.process.Process.Kill(), m.process.Wait() }

// object begins as the protobuf of Kubernetes does.
const object = "k8s\x00"

// work renews a lease, replaces an object, and compacts as Kubernetes does. It returns the new key.
func (s *site) work(m *member) string {
	s.writes++
	slot := fmt.Sprintf("%s/configmaps/%d/", s.prefix, s.writes%10)
	key := fmt.Sprint(slot, s.writes)
	ops := []clientv3.Op{clientv3.OpDelete(slot, clientv3.WithPrefix()), clientv3.OpPut(key, object)}
	for range 1 + s.random.IntN(6) {
		ops = append(ops, clientv3.OpPut(s.prefix+"/leases/kube-node-lease/a", object))
	}

	var last clientv3.OpResponse
	for _, op := range ops {
		var err error
		last, err = m.Do(s.Context(), op)
		s.check(err)
	}

	if s.isCapturing {
		s.capture(m, last.Put().Header.Revision)
	}
	e2etest.Compact(s.T, m.Client, last.Put().Header.Revision)
	return key
}

// createJobs creates most keys of the cluster.
func (s *site) createJobs() {
	var ops []clientv3.Op
	for i := range 120 {
		ops = append(ops, clientv3.OpPut(fmt.Sprint(s.prefix, "/jobs/default/", i), object))
	}
	_, err := s.member.Txn(s.Context()).Then(ops...).Commit()
	s.check(err)
}
