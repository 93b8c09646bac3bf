package e2etest

import (
	"path/filepath"
	"strings"
	"testing"
)

// Keyring has the keys that encrypt and sign backups. Recipient is a public key, and the others are files.
type Keyring struct{ Identity, Recipient, Sign, Verify string }

// CopyTo copies the keys to the objects of a backup.
func (k Keyring) CopyTo(t *testing.T, dir string, signed bool) {
	t.Helper()
	MustRun(t, "cp", k.Identity, dir)
	if signed {
		MustRun(t, "cp", k.Verify, dir)
	}
}

// NewKeyring creates keys with age-keygen and openssl.
func NewKeyring(t *testing.T) Keyring {
	t.Helper()
	dir := t.TempDir()
	k := Keyring{Identity: filepath.Join(dir, "key.txt"), Sign: filepath.Join(dir, "sign.pem"), Verify: filepath.Join(dir, "verify.pem")}
	MustRun(t, "age-keygen", "-o", k.Identity)
	k.Recipient = strings.TrimSpace(MustRun(t, "age-keygen", "-y", k.Identity))
	MustRun(t, "openssl", "genpkey", "-algorithm", "ed25519", "-out", k.Sign)
	MustRun(t, "openssl", "pkey", "-in", k.Sign, "-pubout", "-out", k.Verify)
	return k
}
