package host

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestOnlyThePodOfTheManifestIsFound(t *testing.T) {
	etcd, others := manifest{namespace: "kube-system", name: "etcd"}, []string{"etcd-events", "kube-apiserver"}
	for pod, want := range map[string]bool{
		"kube-system/etcd-cp1": true, "kube-system/etcd-cp1.example.com": true,
		"kube-system/etcd-events-cp1": false, "shop/etcd-cp1": false, "kube-system/etcdha-cp1": false,
	} {
		namespace, name, _ := strings.Cut(pod, "/")
		if got := etcd.isPod(namespace, name, others); got != want {
			t.Errorf("%s: got %v", pod, got)
		}
	}
}

func TestAProcessOfAnEarlierManifest(t *testing.T) {
	m := manifest{args: []string{"--name=$(NODE)", "--initial-cluster-state=existing"}}
	for process, want := range map[string]bool{
		"/entrypoint --name=cp1 --initial-cluster-state=existing": false,
		"/entrypoint --name=cp1 --initial-cluster-state=new":      true,
		"--name=cp1": true,
		"":           false, // the runtime does not report it
	} {
		if got := m.differs(strings.Fields(process)); got != want {
			t.Errorf("%q: got %v", process, got)
		}
	}
}

func TestTheEndOfALogHasTheMessageOfAPanic(t *testing.T) {
	log := strings.Repeat("2026-01-02T03:04:05Z stderr F an old line\n", tailSize/20)
	for _, entry := range []string{
		"F opened \x1b[2Jthe db", "P panic: freepages: ", "F failed to get all reachable pages", "F ",
		"F goroutine 1 [running]:", "F go.etcd.io/bbolt.(*DB).freepages(0xc000)", "F \tgo.etcd.io/bbolt/db.go:1230 +0x1d",
	} {
		log += "2026-01-02T03:04:05Z stderr " + entry + "\n"
	}
	path := filepath.Join(t.TempDir(), "0.log")
	if err := os.WriteFile(path, []byte(log), 0o600); err != nil {
		t.Fatal(err)
	}
	want := []string{"an old line", `opened \x1b[2Jthe db`, "panic: freepages: failed to get all reachable pages"}
	if diff := cmp.Diff(want, containerLog(path, 3)); diff != "" {
		t.Error(diff)
	}
}
