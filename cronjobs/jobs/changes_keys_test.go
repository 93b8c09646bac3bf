package jobs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"filippo.io/age"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/status"
)

func TestMissingKeyOfChangesBecomesADanger(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "local")
	key, err := age.GenerateX25519Identity()
	w.must(err)
	identity := filepath.Join(t.TempDir(), "identity")
	w.must(os.WriteFile(identity, []byte(key.String()), 0o600))
	w.config.Encryption = config.Encryption{Recipients: []string{key.Recipient().String()}, IdentityFiles: []string{identity}}
	w.config.Capture, w.config.WithFiles = []string{"local"}, []string{identity}

	worker := w.worker()
	c := w.capture(worker)
	c.write("local")
	w.put("/registry/secrets/shop/password", "k8s:enc:aescbc:v1:new:sealed")
	c.write("local")

	single := w.worker()
	single.RequiresKeys = true
	if _, err := single.rehearse(t.Context(), cronjobs.Run{Slot: w.slot()}); !errors.Is(err, ErrFindings) {
		t.Errorf("a single run returned %v, want the missing key as a finding", err)
	}

	summary, err := worker.rehearse(t.Context(), cronjobs.Run{Slot: w.slot()})
	w.must(err)
	if seen := (status.Cluster{Observation: worker.Observe(t.Context())}); !seen.Encryption().LacksKeys {
		t.Errorf("no key is missing after: %s", summary)
	}
}
