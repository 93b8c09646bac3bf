package backup

import (
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// An intact backup of each etcd version is rehearsed with each version, and with a program that is not an etcd server. Some of
// these rehearsals cannot run, but none may mark the backup as failed.
func TestNoProgramMarksAnIntactBackupAsFailed_long(t *testing.T) {
	t.Parallel()
	for _, saved := range e2etest.EtcdVersions {
		t.Run("etcd"+saved, func(t *testing.T) {
			c := e2etest.StartCluster(t, saved, 1)
			c.Fill(t)
			store := filepath.Join(t.TempDir(), "backups")
			e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", "--store", store)...)

			exitCodes := map[string]int{"etcd37/etcdctl": 2}
			for _, version := range e2etest.EtcdVersions {
				exitCodes["etcd"+version+"/etcd"] = 0
			}
			if saved == "37" {
				exitCodes["etcd36/etcd"] = 2
			}

			for program, want := range exitCodes {
				_, stderr, code := e2etest.Etcdha(t, "restore", "rehearse", "latest", "--members=1", "--store", store,
					"--spool-dir", t.TempDir(), "--etcd", e2etest.Tool(program))
				if code != want {
					t.Errorf("%s: got the exit code %d, want %d:\n%s", program, code, want, stderr)
				}

				expect.Omits(t, e2etest.MustEtcdha(t, "snapshot", "list", "--store", store), "FAILED")
			}
		})
	}
}
