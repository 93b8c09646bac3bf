package keys_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/keys"
	"github.com/etcdha/etcdha/storage/seal"
)

// An error names the option that the user has to correct.
func TestErrorsNameTheOption(t *testing.T) {
	empty := filepath.Join(t.TempDir(), "empty")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	values, files := keys.Option{Name: "--encrypt-to"}, keys.Option{Name: "--recipients-file"}
	wrongValue, wrongFile, identity := values, files, keys.Option{Name: "--identity", Values: []string{empty}}
	wrongValue.Values, wrongFile.Values = []string{"age1typo"}, []string{empty}
	_, valueErr := keys.Recipients(wrongValue, files)
	_, fileErr := keys.Recipients(values, wrongFile)
	_, identityErr := keys.Identities(identity, nil)
	for name, err := range map[string]error{"--encrypt-to": valueErr, "--recipients-file": fileErr, "--identity": identityErr} {
		if !errors.Is(err, fail.ErrUsage) || !strings.HasPrefix(err.Error(), name+": ") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Backups are encrypted if recipients are asked for, and only then.
func TestRecipients(t *testing.T) {
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	if none, err := keys.Recipients(keys.Option{}, keys.Option{}); none != nil || err != nil {
		t.Errorf("nobody was named: %v, %v", none, err)
	}
	one, err := keys.Recipients(keys.Option{Values: []string{identity.Recipient().String()}}, keys.Option{})
	expect.NoError(t, err)
	expect.Equal(t, "recipients", one.Len(), 1)
	expect.Equal(t, "the format is encrypted", seal.Options{Recipients: one}.Format().Encrypted, true)
	if ids, err := keys.Identities(keys.Option{}, nil); ids != nil || err != nil {
		t.Errorf("no identity was named: %v, %v", ids, err)
	}
}
