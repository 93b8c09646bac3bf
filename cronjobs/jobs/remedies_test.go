package jobs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

func TestKubesprayRenewsCertificatesButDoesNotRecover(t *testing.T) {
	w, root := newStoresWorld(t, "local"), t.TempDir()
	ca := filepath.Join(root, "etc/ssl/etcd/ssl/ca.pem")
	w.must(os.MkdirAll(filepath.Dir(ca), 0o700))
	w.must(os.WriteFile(ca, nil, 0o600))

	before := hostSetup
	t.Cleanup(func() { hostSetup = before })
	hostSetup = func() *etcdflags.Setup { return etcdflags.OfHost(root) }

	remedies := w.worker().remedies()
	if !strings.Contains(remedies.Renew.Text, "ansible-playbook") || remedies.Recover.Text != "" {
		t.Errorf("%+v", remedies)
	}
}
