//go:build linux

package controlplane

import (
	"os"
	"path/filepath"
	"strings"

	"filippo.io/age"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// keptFilesDecrypt rehearses a backup that keeps the file of kube-apiserver, and another in which two of its three keys are changed.
func (c *cluster) keptFilesDecrypt() {
	c.t.Helper()
	key, err := age.GenerateX25519Identity()
	expect.NoError(c.t, err)
	identity, kept := filepath.Join(c.dir, "identity"), filepath.Join(c.dir, "kept.yaml")
	expect.NoError(c.t, os.WriteFile(identity, []byte(key.String()), 0o600))
	rehearseWith := func(config string) (string, error) {
		store := "--store=" + c.t.TempDir()
		expect.NoError(c.t, os.WriteFile(kept, []byte(config), 0o600))
		c.must("etcdha", "snapshot", "save", store, "--with-files="+kept, "--encrypt-to="+key.Recipient().String())
		return c.try("etcdha", "restore", "rehearse", "latest", store, "--members=1", "--identity="+identity)
	}
	out, err := rehearseWith(encryptedAtRest)
	expect.NoError(c.t, err)
	expect.Contains(c.t, out, "ok    encryption", "with the keys aescbc:key1, aesgcm:key1 and secretbox:key2")
	changed := strings.NewReplacer("secret: MDEy", "secret: AAAA", "key2", "key3").Replace(encryptedAtRest)
	out, err = rehearseWith(changed)
	expect.Contains(c.t, err, "exit status 13")
	expect.Contains(c.t, out,
		"RISK  encryption", "a different encryption key named aescbc:key1", "do not contain encryption key secretbox:key2",
		"with the key aesgcm:key1")
}
