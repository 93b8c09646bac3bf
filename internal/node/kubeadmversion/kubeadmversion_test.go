package kubeadmversion_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/node/kubeadmversion"
)

func TestDryRunFindsTheFileOfEachVersion(t *testing.T) {
	for _, below := range []string{".", "tmp/kubeadm-init-dryrun123"} {
		work, dir := t.TempDir(), t.TempDir()
		phase := []string{"sh", "-ec", `cd "${KUBEADM_INIT_DRYRUN_DIR:?}"; mkdir -p "$0"; echo "$1" > "$0/etcd.yaml"`, below}
		run, move := kubeadmversion.DryRun(phase, "etcd.yaml", dir)
		for _, args := range [][]string{run, move} {
			cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
			cmd.Dir = work
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%s: %v\n%s", cmd, err, out)
			}
		}
		if got, err := os.ReadFile(filepath.Join(dir, "etcd.yaml")); string(got) != "--dry-run\n" {
			t.Errorf("written to %s: %q, %v", below, got, err)
		}
	}
}
