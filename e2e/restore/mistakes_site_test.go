package restore

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const oldToken = "etcd-cluster-1"

// A site is three hosts, each with a directory and an etcd on loopback.
type site struct {
	t       *testing.T
	random  *rand.Rand
	version string // of etcd
	hosts   []*siteHost

	isKubernetes bool
	created      int // number of keys that were ever created
}

// A siteHost runs its etcd with the flags of its first start, as a unit would. Its data directory is named after its member.
type siteHost struct {
	name, dir          string
	peerURL, clientURL string
	dataDir            string // the directory that etcd uses, relative to dir
	client             *clientv3.Client
	etcd               *e2etest.Process
}

func newSite(t *testing.T, random *rand.Rand) *site {
	s := &site{t: t, random: random, version: pick(random, e2etest.EtcdVersions...), isKubernetes: random.IntN(2) == 0}
	if testing.Short() {
		s.version = "37" // make test builds no other
	}

	for _, name := range []string{"m1", "m2", "m3"} {
		h := &siteHost{name: name, dir: t.TempDir(), dataDir: "etcd/" + name}
		h.peerURL = "http://" + e2etest.FreeAddress(t)
		h.clientURL = "http://" + e2etest.FreeAddress(t)
		s.hosts = append(s.hosts, h)
	}

	s.startAll()
	s.untilAllServe()
	return s
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func (s *site) initialCluster() string {
	var all []string
	for _, h := range s.hosts {
		all = append(all, h.name+"="+h.peerURL)
	}
	return strings.Join(all, ",")
}

func (s *site) endpointsFlag() string {
	var all []string
	for _, h := range s.hosts {
		all = append(all, h.clientURL)
	}
	return "--endpoints=" + strings.Join(all, ",")
}

// start starts the etcd of a host. Later flags replace earlier ones.
func (s *site) start(h *siteHost, flags ...string) {
	cmd := exec.Command(e2etest.Tool("etcd"+s.version+"/etcd"), e2etest.With([]string{
		"--name=" + h.name, "--data-dir=" + h.dataDir, "--unsafe-no-fsync", "--log-level=error",
		"--listen-peer-urls=" + h.peerURL, "--initial-advertise-peer-urls=" + h.peerURL,
		"--listen-client-urls=" + h.clientURL, "--advertise-client-urls=" + h.clientURL,
		"--initial-cluster=" + s.initialCluster(), "--initial-cluster-token=" + oldToken,
	}, flags...)...)
	cmd.Dir = h.dir
	cmd.Env = append(cmd.Environ(), "GOMAXPROCS=1")

	h.etcd = e2etest.StartProcess(s.t, cmd)
	h.client = e2etest.Connect(s.t, h.clientURL) // an old client would back off
}

func hasEnded(p *e2etest.Process) bool {
	select {
	case <-p.Ended:
		return true
	default:
		return false
	}
}

func (s *site) startAll() {
	for _, h := range s.hosts {
		s.start(h)
	}
}

func (s *site) stopAll() {
	for _, h := range s.hosts {
		h.etcd.Kill()
	}
}

// wipe removes the data of a host whose etcd is stopped.
func (s *site) wipe(h *siteHost) {
	s.t.Helper()
	if err := os.RemoveAll(filepath.Join(h.dir, h.dataDir)); err != nil {
		s.t.Fatal(err)
	}
}

// shell returns the command that runs a line in the directory of a host.
func (s *site) shell(h *siteHost, line string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", "PATH="+e2etest.Bin+":$PATH\n"+line)
	cmd.Dir = h.dir
	return cmd
}

// typeOn runs a line on a host, and returns its standard output. The line has to succeed.
func (s *site) typeOn(h *siteHost, line string) string {
	s.t.Helper()
	s.t.Logf("%s$ %s", h.name, line)
	words := s.shell(h, line).Args
	return runIn(s.t, h.dir, words[0], words[1:]...)
}

// readMember returns all keys of one member with their revisions and values, after the member has caught up.
func readMember(ctx context.Context, client *clientv3.Client) (map[string]string, *pb.ResponseHeader, error) {
	ctx, cancel := context.WithTimeout(ctx, e2etest.AnswerTime)
	defer cancel()

	got, err := client.Get(ctx, "\x00", clientv3.WithFromKey())
	if err != nil {
		return nil, nil, err
	}

	keys := make(map[string]string)
	for _, kv := range got.Kvs {
		keys[string(kv.Key)] = describe(kv)
	}
	return keys, got.Header, nil
}

func describe(kv *mvccpb.KeyValue) string { return fmt.Sprintf("%d %s", kv.ModRevision, kv.Value) }

// read waits until a member serves, and returns its keys.
func (s *site) read(h *siteHost) (keys map[string]string) {
	s.t.Helper()
	wait.Until(s.t, h.name+" serves", func(ctx context.Context) (err error) {
		keys, _, err = readMember(ctx, h.client)
		return err
	})
	return keys
}

func (s *site) untilAllServe() {
	s.t.Helper()
	for _, h := range s.hosts {
		s.read(h)
	}
}

// write makes a number of revisions through a member. It creates keys, changes them, and deletes them one by one or by the dozen.
func (s *site) write(h *siteHost, revisions int) {
	s.t.Helper()
	prefix, form := "/app/", "%d"
	if s.isKubernetes {
		prefix, form = "/registry/configmaps/default/", "k8s\x00%d"
	}

	for i := range revisions {
		keys := slices.Sorted(maps.Keys(s.read(h)))
		value := fmt.Sprintf(form, s.random.Int())

		var op clientv3.Op
		switch choice := s.random.IntN(20); {
		case choice < 12 || len(keys) < 4 || i == revisions-1:
			s.created++
			op = clientv3.OpPut(fmt.Sprintf("%s%04d", prefix, s.created), value)
		case choice < 16:
			op = clientv3.OpPut(pick(s.random, keys...), value)
		case choice < 19:
			op = clientv3.OpDelete(pick(s.random, keys...))
		default:
			op = clientv3.OpDelete(keys[0], clientv3.WithRange(keys[len(keys)/2]))
		}

		// A write that an election has dropped is repeated. If it was not dropped, that only makes one more revision.
		wait.Until(s.t, "a write is acknowledged", func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, e2etest.AnswerTime)
			defer cancel()
			_, err := h.client.Do(ctx, op)
			return err
		})
	}
}

// A savedFile is a snapshot, with the keys that the cluster had at that moment.
type savedFile struct {
	path string
	keys map[string]string
}

// fileGap is the least number of revisions between two snapshots. A newer snapshot that is only a few revisions ahead looks like
// writes after the restore; see docs/restore.md.
const fileGap = 20

// saveFiles takes snapshots, as a cron line does. The cluster has further writes after each.
func (s *site) saveFiles(count int) (files []savedFile) {
	s.t.Helper()
	first := s.hosts[0]
	s.write(first, 2*fileGap)

	for range count {
		f := savedFile{path: filepath.Join(s.t.TempDir(), "s.db"), keys: s.read(first)}
		e2etest.MustEtcdha(s.t, "snapshot", "save", f.path, "--endpoints="+first.clientURL)
		files = append(files, f)

		s.write(first, fileGap+s.random.IntN(10))
		if s.random.IntN(4) == 0 {
			s.compact(first)
		}
	}

	s.untilAllServe()
	return files
}

func (s *site) compact(h *siteHost) {
	s.t.Helper()
	wait.Until(s.t, "the history is compacted", func(ctx context.Context) error {
		_, header, err := readMember(ctx, h.client)
		if err == nil {
			_, err = h.client.Compact(ctx, header.Revision, clientv3.WithCompactPhysical())
		}
		return err
	})
}

// restoreLine returns the line that restores a file on a host.
func (s *site) restoreLine(h *siteHost, file savedFile, dataDir, flags string) string {
	return fmt.Sprintf("etcdha restore %s --data-dir %s --name %s --initial-advertise-peer-urls %s --initial-cluster %s%s",
		file.path, dataDir, h.name, h.peerURL, s.initialCluster(), flags)
}

// keepRevisions is the flag with which a restore does not raise the revision.
const keepRevisions = " --bump-revision 0"

// bumpFlags returns flags that concern the revision, or none. A restore for Kubernetes never keeps the revisions.
func (s *site) bumpFlags() string {
	if s.isKubernetes {
		return pick(s.random, "", " --kubernetes --apiserver-stopped")
	}
	return pick(s.random, "", keepRevisions, " --bump-revision 1000000000 --mark-compacted")
}
