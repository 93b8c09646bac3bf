package guides

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"sort"
	"strconv"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// The lines of the manual bring back many small values, some of a medium size, and the largest that etcd accepts.
func TestKeysOfOtherProgramsGuide(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	need.Linux(t) // for the split of GNU
	lines, err := manual.Blocks("docs/objects.md", "Keys of other programs", "sh")
	if err != nil {
		t.Fatal(err)
	}

	const (
		defaultLimit = 3 << 19
		raisedLimit  = 5 << 19 // more than etcdctl sends by default
		margin       = 16      // as the manual says
	)
	for _, limit := range []int{defaultLimit, raisedLimit} {
		t.Run(strconv.Itoa(limit), func(t *testing.T) {
			client := startWithLimit(t, limit)
			random := rand.New(rand.NewPCG(1, 2))
			put := func(key, value string) error {
				_, err := client.Put(t.Context(), "/calico/"+key, value)
				return err
			}

			values := map[string]string{"empty": ""}
			for i := range 130 {
				values[fmt.Sprint("small/", i)] = strings.Repeat("€", 3300)
			}
			for i := range 3 {
				values[fmt.Sprint("medium/", i)] = e2etest.Noise(random, 20_000)
			}
			noise := e2etest.Noise(random, limit)
			overhead := sort.Search(128, func(n int) bool { return put("largest", noise[n:]) == nil })
			values["largest"] = noise[overhead+margin:]
			for key, value := range values {
				if err := put(key, value); err != nil {
					t.Fatal(err)
				}
			}
			want := e2etest.AllKeys(t, client)

			s := newShellWithoutExamples(t)
			s.replace("--at 2026-11-20T02:40:00Z", "backup.db")
			s.prepare("export PATH=" + e2etest.Tool("etcd37") + ":$PATH ETCDCTL_ENDPOINTS=" + client.Endpoints()[0])
			s.prepare("etcdha snapshot save backup.db && etcdctl del --prefix /calico/")
			s.prepare(lines[0])

			if got := e2etest.AllKeys(t, client); !maps.Equal(got, want) {
				t.Errorf("%d keys came back, and differ from the %d that were saved", len(got), len(want))
			}
		})
	}
}

// startWithLimit starts an etcd with a limit for the bytes of a request, and returns a client that does not send less.
func startWithLimit(t *testing.T, limit int) *clientv3.Client {
	address, peer := "http://"+e2etest.FreeAddress(t), "http://"+e2etest.FreeAddress(t)
	e2etest.StartEtcd(t, t.TempDir(), []string{
		"--max-request-bytes=" + strconv.Itoa(limit), "--unsafe-no-fsync", "--listen-peer-urls=" + peer,
		"--listen-client-urls=" + address, "--advertise-client-urls=" + address,
	})

	client, err := clientv3.New(clientv3.Config{Endpoints: []string{address}, MaxCallSendMsgSize: 2 * limit, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	e2etest.UntilItServes(t, client)
	return client
}
