package seal_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/storage/seal"
)

func publicKey(seed byte) ed25519.PublicKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize)).Public().(ed25519.PublicKey)
}

func verifyKeysOf(t *testing.T, content string, mayPrompt bool) ([]ed25519.PublicKey, error) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "key.txt")
	expect.NoError(t, os.WriteFile(name, []byte(content), 0o600))

	var ids seal.Identities
	expect.NoError(t, ids.AddFile(name, func(string) ([]byte, error) { return []byte("passphrase"), nil }))
	return ids.VerifyKeys(mayPrompt)
}

func TestAnIdentityFileKeepsItsVerifyKeysHoweverItIsSaved(t *testing.T) {
	want := []ed25519.PublicKey{publicKey(1), publicKey(2)}
	file := must.Get(age.GenerateX25519Identity()).String() + "\n" + seal.VerifyKeyLines(want)

	recipient := must.Get(age.NewScryptRecipient("passphrase"))
	recipient.SetWorkFactor(1)
	var locked strings.Builder
	w := must.Get(age.Encrypt(&locked, recipient))
	must.Get(io.WriteString(w, file))
	must.Do(w.Close())

	for name, content := range map[string]string{
		"as written":        file,
		"with CRLF":         strings.ReplaceAll(file, "\n", "\r\n"),
		"in one line":       strings.ReplaceAll(file, "\n", ""),
		"in UTF-16":         "\xff\xfe" + strings.Join(strings.Split(file, ""), "\x00") + "\x00",
		"with a passphrase": locked.String(),
	} {
		got, err := verifyKeysOf(t, content, true)
		expect.NoError(t, err)
		expect.Equal(t, name, got, want)
	}
}

func TestADamagedVerifyKeyIsAnError(t *testing.T) {
	identity := must.Get(age.GenerateX25519Identity()).String() + "\n"
	line := seal.VerifyKeyLines([]ed25519.PublicKey{publicKey(1)})

	for _, damaged := range []string{line[:50], line[:50] + "\n# " + line[50:], strings.ToLower(line)} {
		_, err := verifyKeysOf(t, identity+damaged, false)
		expect.Contains(t, err, "verify key is damaged")
	}
}

func TestAVerifyKeyIsWrittenAsOpenSSLWritesIt(t *testing.T) {
	want := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: must.Get(x509.MarshalPKIXPublicKey(publicKey(1)))})
	expect.Equal(t, "the PEM file", string(seal.VerifyKeyPEM(publicKey(1))), string(want))
}
