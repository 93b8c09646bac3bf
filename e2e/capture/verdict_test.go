package capture

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

var (
	firstVerdict   = flag.Uint64("first-verdict", 0, "first of the seven seeds of TestVerdictAgreesWithARestore_long")
	verdictMishaps = flag.Int("verdict-mishaps", 1, "number of mishaps for each seed of TestVerdictAgreesWithARestore_long")
)

// A mishap returns what an operator does about it.
var allMishaps = []func(*verdictStory) (repair func()){
	(*verdictStory).runClone, (*verdictStory).runNamesake, (*verdictStory).replaceKeys,
	(*verdictStory).loseStore, (*verdictStory).loseObjects, (*verdictStory).loseDisk, (*verdictStory).runStaging,
}

// Three daemons protect a cluster in two stores. After each mishap and each repair, all who show the verdict are compared with each
// other, and with a restore by the recovery key. Each seed begins with another mishap.
func TestVerdictAgreesWithARestore_long(t *testing.T) {
	t.Parallel()
	var seeds sync.WaitGroup // they wait for minutes, so all run at once, whatever -parallel says
	for i := range allMishaps {
		seeds.Go(func() {
			seed := *firstVerdict + uint64(i)
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				s := newVerdictStory(t, seed)
				s.compareUntilSafe()
				next := i
				for range *verdictMishaps {
					repair := allMishaps[next](s)
					s.compareUntilAgreed()
					repair()
					s.compareUntilSafe()
					s.alerts.expectOneIncident(t)
					next = s.random.IntN(len(allMishaps))
				}
			})
		})
	}
	seeds.Wait()
}

// verdictStory is a story with a second store, a recovery key and a webhook, and without a second site.
type verdictStory struct {
	*story
	member   *member
	disk     string // the second store, which has the changes
	config   string // for commands; each daemon has a copy with its own socket
	recovery e2etest.Keyring
	alerts   *alerts
}

const verdictYAML = `
stores: {s3: {url: %q}, disk: {url: %q}}
clusters:
- name: default
  endpoints: [%q]
  tls: {insecureTransport: true}
  stores: [s3, disk]
  encryption: {recipients: [%s], recoveryRecipient: %s, identityFiles: [%s]}
  capture: [disk]
  rehearsal: {members: 1}
  jobs: {snapshot: {schedule: "@yearly"}, rehearse: {schedule: "@yearly"}, health: {schedule: "@every 1m"}}
`

func newVerdictStory(t *testing.T, seed uint64) *verdictStory {
	s := &verdictStory{
		story:  &story{random: rand.New(rand.NewPCG(seed, 1)), server: e2etest.StartS3(t), keys: e2etest.NewKeyring(t)},
		member: newMember(t), disk: filepath.Join(t.TempDir(), "disk"), recovery: e2etest.NewKeyring(t), alerts: receiveAlerts(t),
	}
	s.daemons = make([]host, 3)
	s.server.MakeBucket(t, "changes")
	s.Capture = &e2etest.Capture{T: t, Cluster: &e2etest.Cluster{Client: s.member.start()}, Store: s.server.URL("changes", "etcd").String()}
	for i := range 200 {
		s.Put(fmt.Sprint("/base/", i), "x")
	}
	s.config = s.writeConfig(s.member, s.recovery, s.keys)
	s.save(s.config)
	s.startDaemons()
	return s
}

// member is a cluster of one. It has no TLS, because the certificates of a temporary cluster expire too soon to be safe.
type member struct {
	t                 *testing.T
	dir, client, peer string
	process           *exec.Cmd
}

func newMember(t *testing.T) *member {
	return &member{
		t: t, dir: filepath.Join(t.TempDir(), "data"), client: "http://" + e2etest.FreeAddress(t), peer: "http://" + e2etest.FreeAddress(t),
	}
}

func (m *member) flags() []string {
	return []string{"--name=m1", "--initial-cluster=m1=" + m.peer, "--initial-advertise-peer-urls", m.peer}
}

func (m *member) restoreFlags() []string {
	return e2etest.With(m.flags(), "--bump-revision=1000000000", "--mark-compacted")
}

func (m *member) start() *clientv3.Client {
	m.process = e2etest.StartEtcd(m.t, filepath.Dir(m.dir), e2etest.With(m.flags(),
		"--data-dir", m.dir, "--listen-client-urls", m.client, "--advertise-client-urls", m.client, "--listen-peer-urls", m.peer))
	e2etest.UntilHealthy(m.t, m.client)
	return e2etest.Connect(m.t, m.client)
}

func (m *member) kill() {
	_ = m.process.Process.Kill()
	_ = m.process.Wait()
}

// writeConfig gives the host the private key of the last recipient.
func (s *verdictStory) writeConfig(m *member, recipients ...e2etest.Keyring) (file string) {
	var list []string
	for _, k := range recipients {
		list = append(list, k.Recipient)
	}
	file = filepath.Join(s.T.TempDir(), "config.yaml")
	own := recipients[len(recipients)-1].Identity
	e2etest.WriteFile(s.T, file, fmt.Sprintf(verdictYAML, s.Store, s.disk, m.client, strings.Join(list, ", "), s.recovery.Recipient, own))
	return file
}

// startDaemons kills those that run, and waits for the capture.
func (s *verdictStory) startDaemons() {
	for i := range s.daemons {
		d := &s.daemons[i]
		s.restart(d, func() []string {
			file := filepath.Join(s.T.TempDir(), "config.yaml")
			e2etest.WriteFile(s.T, file, fmt.Sprintf("server: {listen: \"unix://%s\"}\nwebhooks: [{name: all, url: %q}]%s",
				d.socket, s.alerts.url, e2etest.ReadFile(s.T, s.config)))
			return []string{"daemon", "--config", file, "--instance", fmt.Sprint("cp", i)}
		})
	}
	wait.Until(s.T, "a daemon captures", func(context.Context) error {
		captures := slices.ContainsFunc(s.daemons, func(d host) bool { return d.Says("msg=capturing") })
		return wait.That(captures, "%s", s.daemons[0].LastLines())
	})
}

func (s *verdictStory) save(config string) {
	e2etest.MustEtcdha(s.T, "snapshot", "save", "--config", config)
}

// whileStopped runs a line of the shell, in which $1 is the data directory of the member.
func (s *verdictStory) whileStopped(line string, args ...string) {
	s.member.kill()
	e2etest.MustRun(s.T, "sh", slices.Concat([]string{"-ec", line, "sh", s.member.dir}, args)...)
	s.Client = s.member.start()
}

func (s *verdictStory) runClone() func() {
	s.T.Log("a clone of the disk takes a backup")
	clone := newMember(s.T)
	s.whileStopped(`cp -a "$1" "$2"`, clone.dir)
	// The backup of the clone joins our lineage. That differs from a rollback only if our member has clearly started before it.
	time.Sleep(7 * time.Second)
	return s.saveOther(clone)
}

func (s *verdictStory) runStaging() func() {
	s.T.Log("staging is restored from our backups, and takes a backup")
	staging := newMember(s.T)
	s.mustRestore(staging.dir, staging.restoreFlags()...)
	return s.saveOther(staging)
}

func (s *verdictStory) runNamesake() func() {
	s.T.Log("another cluster with the same name takes a backup")
	return s.saveOther(newMember(s.T))
}

// saveOther gives another cluster a counter that ours never has, and backs it up with our configuration.
func (s *verdictStory) saveOther(m *member) (repair func()) {
	other := m.start()
	for i := s.random.IntN(400); i >= 0; i-- {
		if _, err := other.Put(s.T.Context(), counter+strings.Repeat("+", i), "-1"); err != nil {
			s.T.Fatal(err)
		}
	}
	s.save(s.writeConfig(m, s.recovery, s.keys))
	return func() {
		m.kill()
		accept := []string{"snapshot", "accept", "latest", "--config", s.config}
		switch _, stderr, code := e2etest.Etcdha(s.T, accept...); {
		case code == 11 && strings.Contains(stderr, "etcdha snapshot save"):
			s.save(s.config)
			e2etest.MustEtcdha(s.T, accept...)
		case code != 0:
			s.T.Fatalf("accept: exit code %d\n%s", code, stderr)
		}
	}
}

func (s *verdictStory) replaceKeys() func() {
	s.T.Log("the hosts get new keys, without the recovery key")
	before := s.config
	s.config = s.writeConfig(s.member, e2etest.NewKeyring(s.T), e2etest.NewKeyring(s.T))
	s.startDaemons()
	return func() {
		// The backup comes first. A daemon that cannot decrypt the newest one for 30 seconds rightly reports a second danger.
		for _, d := range s.daemons {
			d.Kill()
		}
		s.config = before
		s.save(s.config)
		s.startDaemons()
	}
}

func (s *verdictStory) loseStore() func() {
	s.T.Log("the store with the changes is gone")
	e2etest.MustRun(s.T, "mv", s.disk, s.disk+".away")
	return func() { e2etest.MustRun(s.T, "mv", "-T", s.disk+".away", s.disk) }
}

// loseObjects leaves the manifests, as a lifecycle rule by size does.
func (s *verdictStory) loseObjects() func() {
	s.T.Log("the data of all backups are gone")
	const data = "default/*/snapshots/*/db.zst.age"
	kept, client, bucket := s.T.TempDir(), s.server.Client(), new("changes")
	objects := make(map[string][]byte)

	must := func(_ any, err error) {
		if err != nil {
			s.T.Fatal(err)
		}
	}

	for _, o := range s.server.Objects(s.T, *bucket) {
		if isData, _ := path.Match("etcd/"+data, *o.Key); isData {
			got, err := client.GetObject(s.T.Context(), &s3.GetObjectInput{Bucket: bucket, Key: o.Key})
			must(got, err)
			objects[*o.Key], err = io.ReadAll(got.Body)
			must(got, errors.Join(err, got.Body.Close()))
			must(client.DeleteObject(s.T.Context(), &s3.DeleteObjectInput{Bucket: bucket, Key: o.Key}))
		}
	}
	e2etest.MustRun(s.T, "sh", "-ec", `cd "$1"; tar -cf "$2/data" --remove-files `+data, "sh", s.disk, kept)

	return func() {
		for key, content := range objects {
			must(client.PutObject(s.T.Context(), &s3.PutObjectInput{Bucket: bucket, Key: &key, Body: bytes.NewReader(content)}))
		}
		e2etest.MustRun(s.T, "tar", "-C", s.disk, "-xf", kept+"/data")
	}
}

// loseDisk is repaired by a real restore, which gives up the writes that it lacks.
func (s *verdictStory) loseDisk() func() {
	s.T.Log("etcd comes back on an empty disk")
	s.whileStopped(`rm -r "$1"`)
	return func() {
		dir := filepath.Join(s.T.TempDir(), "data")
		s.mustRestore(dir, s.member.restoreFlags()...)
		restored := s.counterIn(dir)
		s.writes = slices.DeleteFunc(s.writes, func(w write) bool { return w.number > restored })
		known := e2etest.BackupIDs(s.T, s.Store)
		s.whileStopped(`rm -r "$1"; mv "$2" "$1"`, dir)
		wait.Until(s.T, "the store without a capture has the restored cluster", func(context.Context) error {
			ids := e2etest.BackupIDs(s.T, s.Store)
			return wait.That(len(ids) > len(known), "it has %q", ids)
		})
	}
}
