package observe

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

func TestUnreadKeysAreNotMissing(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keys.yaml")
	expect.NoError(t, os.WriteFile(file, []byte("{kind: EncryptionConfiguration, resources: [{providers: [{kms: {name: a}}]}]}"), 0o600))
	for _, c := range []struct {
		file, key string
		lacks     bool
	}{{file, "kms:a", false}, {file, "kms:b", true}, {"", "kms:a", true}, {"", "identity", false}, {file + ".unread", "kms:b", false}} {
		var sent, received recovery.APIServer
		_, sent.Keys = keysOf(&etcdservers.File{Args: []string{"kube-apiserver", "--encryption-provider-config=" + c.file}})
		report, err := json.Marshal(sent)
		expect.NoError(t, err)
		expect.NoError(t, json.Unmarshal(report, &received))
		if received.Keys.Lacks(kubernetes.KeyUse{Name: c.key, IsKMS: true}) != c.lacks {
			t.Errorf("%+v: %s", c, report)
		}
	}
}
