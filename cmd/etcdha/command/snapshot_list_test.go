package command

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage/seal"
)

func TestListAdvisesARecoveryAfterALoss(t *testing.T) {
	const old, fresh = "c1-aaaaaaaa", "c1-bbbbbbbb"
	now := cmdline.Now().UTC()
	yesterday, tomorrow := now.AddDate(0, 0, -1), now.AddDate(0, 0, 1)

	for _, test := range []struct {
		name       string
		goodAt     time.Time
		lineage    string
		revision   int64
		kubeSystem bool
		says, next string
	}{
		{"a wipe", yesterday, fresh, 2, false, "was bootstrapped again", "recover"},
		{"a wipe after a misdated backup", tomorrow, fresh, 2, false, "was bootstrapped again", "recover"},
		{"only kube-system is deleted", yesterday, old, 5001, false, "has lost data that Kubernetes needs", "recover"},
		{"other keys are deleted", yesterday, old, 5001, true, "If this change is expected", "snapshot accept"},
	} {
		t.Run(test.name, func(t *testing.T) {
			store := t.TempDir()
			storeManifest(t, store, kubernetesManifest(old, test.goodAt, 5000))

			last := kubernetesManifest(test.lineage, now, test.revision)
			last.Suspicious, last.KubeSystem = "lacks keys", test.kubeSystem
			storeManifest(t, store, last)

			out := run(t, "snapshot list --store "+store)
			expect.Contains(t, out, "SUSPICIOUS "+last.ID, test.says)
			expect.Contains(t, regexp.MustCompile(`(?m)^next .*`).FindString(out), "etcdha "+test.next)

			second := t.TempDir()
			expect.NoError(t, os.CopyFS(second, os.DirFS(store)))
			out = run(t, "snapshot list --store "+store+" --store "+second)
			expect.Equal(t, "warnings with two stores", strings.Count(out, "SUSPICIOUS"), 1)
			expect.Contains(t, regexp.MustCompile(`(?m)^next .*`).FindString(out), store, second)
		})
	}
}

func kubernetesManifest(lineage string, at time.Time, revision int64) *snapshot.Manifest {
	sum := seal.Sum{SHA256: strings.Repeat("ab", 32), Size: 100}
	return &snapshot.Manifest{
		Format: 1, ID: fmt.Sprintf("%s-r%d-beef", at.Format("20060102T150405Z"), revision), Kind: snapshot.KindOrdinary,
		Cluster: snapshot.ClusterRef{Name: "default", ID: "c1", Lineage: lineage},
		Started: at, Finished: at, Revision: revision, RaftTerm: 2, RaftIndex: uint64(revision) + 4,
		TotalKeys: 1, Values: dbfile.Values{Protobuf: 1}, Events: new(int64), KubeSystem: true,
		DB: sum, Stored: snapshot.StoredObject{Name: "db.zst", Sum: sum}, Compression: "zstd",
	}
}

// storeManifest writes a manifest with its checksum into a directory store.
func storeManifest(t *testing.T, store string, m *snapshot.Manifest) {
	t.Helper()
	data, err := json.MarshalIndent(m, "", "  ")
	expect.NoError(t, err)
	body := bytes.TrimSuffix(data, []byte("\n}"))

	dir := filepath.Join(store, m.Cluster.Name, m.Cluster.Lineage, "snapshots", m.ID)
	expect.NoError(t, os.MkdirAll(dir, 0o700))
	write(t, filepath.Join(dir, "manifest.json"), fmt.Sprintf("%s,\n  \"sha256\": \"%x\"\n}\n", body, sha256.Sum256(body)))
}
