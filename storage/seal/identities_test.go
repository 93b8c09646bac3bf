package seal_test

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"unicode/utf16"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/storage/seal"
)

func wantNoIdentity(t *testing.T, err error) {
	t.Helper()
	expect.ErrorIs(t, err, seal.ErrNoIdentity)
	expect.Equal(t, "matches ErrDamaged", errors.Is(err, seal.ErrDamaged), false)
	expect.Contains(t, err, "encrypted")
}

// wantKeyFileError checks that err blames the key file, and not the stored object or a missing identity.
func wantKeyFileError(t *testing.T, err error, file, want string) {
	t.Helper()
	if errors.Is(err, seal.ErrDamaged) || errors.Is(err, seal.ErrNoIdentity) {
		t.Errorf("got the error %v, want neither ErrDamaged nor ErrNoIdentity", err)
	}
	expect.Contains(t, err, file, want)
}

// A host that only takes backups has no identity. It can still verify the stored bytes.
func TestWithoutAnIdentity(t *testing.T) {
	rounds.FullOnly(t)
	pairs := keyPairs(t)
	stored := to(t, recipients(t, pairs["native"].recipient))
	for _, ids := range []*seal.Identities{
		nil, {}, identities(t, pairs["ssh-rsa"].identity+"\n"), identities(t, pairs["post-quantum"].identity),
	} {
		o, err := seal.Open(strings.NewReader(string(stored)), seal.Format{Compression: seal.Zstd, Encrypted: true}, ids)
		expect.NoError(t, err)
		defer o.Close()
		for range 2 {
			n, err := io.Copy(io.Discard, o)
			if n > 0 {
				t.Errorf("%d bytes were read", n)
			}
			wantNoIdentity(t, err)
		}
		if is, err := o.Sum(); err != nil || is != sumOf(stored) {
			t.Errorf("sum is %+v, %v; want %+v", is, err, sumOf(stored))
		}
	}
}

// inUTF16 returns a text as Windows PowerShell redirects it to a file.
func inUTF16(text string) string {
	out := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		out = append(out, byte(unit), byte(unit>>8))
	}
	return string(out)
}

func TestFilesOfIdentities(t *testing.T) {
	rounds.FullOnly(t)
	pairs := keyPairs(t)
	native, hybrid := pairs["native"], pairs["post-quantum"]

	for name, content := range map[string]string{
		"one":                native.identity,
		"as age-keygen does": "# created: 2026-11-20T00:00:00Z\n# public key: " + native.recipient + "\n" + native.identity,
		"several":            hybrid.identity + "\n" + native.identity,
		"from Notepad":       "\ufeff" + native.identity,
		"from PowerShell 5":  inUTF16(native.identity),
		"from Windows":       strings.ReplaceAll("# mine\n"+native.identity, "\n", "\r\n"),
	} {
		if plain, err := with(t, to(t, recipients(t, native.recipient)), identities(t, content)); err != nil || plain != secretText {
			t.Errorf("%s: %q, %v", name, plain, err)
		}
	}

	ids := identities(t, pairs["ssh-ed25519"].identity)
	expect.NoError(t, ids.AddFile(keyFile(t, native.identity), nil))
	if ids.Len() != 2 {
		t.Errorf("%d identities from two files", ids.Len())
	}
	if plain, err := with(t, to(t, recipients(t, native.recipient)), ids); err != nil || plain != secretText {
		t.Errorf("the second of two files: %q, %v", plain, err)
	}
}

// The mode of an identity file is not checked, because users cannot choose it in a container.
func TestIdentityFileMayHaveAnyMode(t *testing.T) {
	rounds.FullOnly(t)
	pair := keyPairs(t)["native"]
	name := keyFile(t, pair.identity)
	expect.NoError(t, os.Chmod(name, 0o644))
	if err := new(seal.Identities).AddFile(name, nil); err != nil {
		t.Error(err)
	}
}

// locked is an identity file with the passphrase "correct horse".
type locked struct{ file, recipient string }

// lockedFiles returns one identity file of each kind that can have a passphrase.
func lockedFiles(t *testing.T) map[string]locked {
	t.Helper()
	pairs := keyPairs(t)
	native := pairs["native"]
	all := map[string]locked{
		"age, binary": {keyFile(t, encrypted(t, native.identity, "correct horse", false)), native.recipient},
		"age, armored": {keyFile(t, "\n"+encrypted(t, "# two\n"+pairs["post-quantum"].identity+native.identity, "correct horse", true)+"\n"),
			native.recipient},
	}
	block, err := ssh.MarshalPrivateKeyWithPassphrase(pairs["ssh-ed25519"].key, "a comment", []byte("correct horse"))
	expect.NoError(t, err)
	all["ssh"] = locked{keyFile(t, string(pem.EncodeToMemory(block))), pairs["ssh-ed25519"].recipient}
	old := keyFile(t, oldPEM(t, pairs["ssh-rsa"].key.(*rsa.PrivateKey)))
	expect.NoError(t, os.WriteFile(old+".pub", []byte(pairs["ssh-rsa"].recipient), 0o600))
	all["old PEM"] = locked{old, pairs["ssh-rsa"].recipient}
	return all
}

// oldPEM returns a key in the format that was the default of ssh-keygen until 2018.
func oldPEM(t *testing.T, key *rsa.PrivateKey) string {
	t.Helper()
	der := x509.MarshalPKCS1PrivateKey(key)
	//nolint:staticcheck // such files still exist
	block, err := x509.EncryptPEMBlock(rand.Reader, "RSA PRIVATE KEY", der, []byte("correct horse"), x509.PEMCipherAES128)
	expect.NoError(t, err)
	return string(pem.EncodeToMemory(block))
}

// person is a user who enters a passphrase or returns an error. It records the prompts.
type person struct {
	answer string
	err    error
	asked  []string
}

func (p *person) passphrase(prompt string) ([]byte, error) {
	p.asked = append(p.asked, prompt)
	return []byte(p.answer), p.err
}

func TestPassphraseIsAskedForOnce(t *testing.T) {
	rounds.FullOnly(t)
	for kind, l := range lockedFiles(t) {
		p := &person{answer: "correct horse"}
		ids := new(seal.Identities)
		expect.NoError(t, ids.AddFile(l.file, p.passphrase))
		if len(p.asked) > 0 {
			t.Errorf("%s: asked %q before an object was opened", kind, p.asked)
		}
		stored := to(t, recipients(t, l.recipient))
		for range 3 {
			if plain, err := with(t, stored, ids); err != nil || plain != secretText {
				t.Errorf("%s: %q, %v", kind, plain, err)
			}
		}
		if len(p.asked) != 1 || !strings.Contains(p.asked[0], l.file) {
			t.Errorf("%s: asked %q; want one question with the name %s", kind, p.asked, l.file)
		}
	}
}

// Identities without a passphrase are tried first. ssh keys that cannot match are not
// unlocked.
func TestPassphraseIsNotAskedForNeedlessly(t *testing.T) {
	rounds.FullOnly(t)
	native, err := age.GenerateX25519Identity()
	expect.NoError(t, err)
	stored := to(t, recipients(t, native.Recipient().String()))

	for kind, l := range lockedFiles(t) {
		p := &person{answer: "correct horse"}
		ids := new(seal.Identities)
		expect.NoError(t, ids.AddFile(l.file, p.passphrase))
		if !strings.HasPrefix(kind, "age") {
			_, err := with(t, stored, ids)
			wantNoIdentity(t, err)
		}

		expect.NoError(t, ids.AddFile(keyFile(t, native.String()), p.passphrase))
		if plain, err := with(t, stored, ids); err != nil || plain != secretText {
			t.Errorf("%s: %q, %v", kind, plain, err)
		}
		if len(p.asked) > 0 {
			t.Errorf("%s: asked %q", kind, p.asked)
		}
	}
}

// A wrong passphrase is not damage, and the next read asks again.
func TestWrongPassphraseIsNotDamage(t *testing.T) {
	rounds.FullOnly(t)
	for kind, l := range lockedFiles(t) {
		if testing.Short() && kind == "ssh" {
			continue // each attempt runs bcrypt
		}
		stored := to(t, recipients(t, l.recipient))
		for name, c := range map[string]struct {
			ask  *person
			want string
		}{
			"wrong":       {&person{answer: "battery staple"}, "passphrase is wrong"},
			"none":        {&person{}, "passphrase"},
			"interrupted": {&person{err: context.Canceled}, context.Canceled.Error()},
		} {
			ids := new(seal.Identities)
			expect.NoError(t, ids.AddFile(l.file, c.ask.passphrase))
			_, err := with(t, stored, ids)
			t.Run(kind+", "+name, func(t *testing.T) {
				wantKeyFileError(t, err, l.file, c.want)
				expect.Omits(t, err, "battery")
				if c.ask.err != nil {
					expect.ErrorIs(t, err, c.ask.err)
				}
			})
			if name != "wrong" {
				continue
			}
			c.ask.answer = "correct horse"
			if plain, err := with(t, stored, ids); err != nil || plain != secretText {
				t.Errorf("%s, after %s: %q, %v", kind, name, plain, err)
			}
		}
		ids := new(seal.Identities)
		expect.NoError(t, ids.AddFile(l.file, nil))
		if _, err := with(t, stored, ids); err == nil || !strings.Contains(err.Error(), "no terminal for the prompt") {
			t.Errorf("%s, without a passphrase function: %v", kind, err)
		}
	}
}

// Several objects can be opened at the same time with a single prompt.
func TestIdentitiesAreSafeForConcurrentUse(t *testing.T) {
	for kind, l := range lockedFiles(t) {
		p := &person{answer: "correct horse"}
		ids := new(seal.Identities)
		expect.NoError(t, ids.AddFile(l.file, p.passphrase))
		stored := to(t, recipients(t, l.recipient))
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				if plain, err := with(t, stored, ids); err != nil || plain != secretText {
					t.Errorf("%s: %q, %v", kind, plain, err)
				}
			})
		}
		all.Wait()
		if len(p.asked) != 1 {
			t.Errorf("%s: asked %q", kind, p.asked)
		}
	}
}

// Errors contain the file name and the problem, and no content of the file.
func TestInvalidIdentities(t *testing.T) {
	pairs := keyPairs(t)
	native := pairs["native"]
	for name, c := range map[string]struct{ content, want string }{
		"empty":                    {"", "no identities"},
		"only comments":            {"# AGE-SECRET-KEY-1\n", "no identities"},
		"a recipient":              {native.recipient, "line 1: this is a recipient"},
		"an ssh public key":        {pairs["ssh-rsa"].recipient, "line 1: this is a recipient"},
		"cut short":                {"# mine\n" + native.identity[:40], "line 2: malformed identity"},
		"a changed character":      {strings.Replace(native.identity, "Q", "P", 1)[:len(native.identity)-3] + "QQ", "line 1: malformed identity"},
		"cut short, hybrid":        {pairs["post-quantum"].identity[:40], "line 1: malformed identity"},
		"a plugin's":               {"AGE-PLUGIN-YUBIKEY-1QWERTYUIOP", "plugin identities (AGE-PLUGIN-...) are not supported"},
		"a passphrase":             {"correct horse battery staple", "line 1: unknown kind"},
		"an ssh key cut short":     {pairs["ssh-ed25519"].identity[:200], "private key"},
		"some PEM":                 {"-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n", "private key"},
		"armor cut short":          {encrypted(t, native.identity, "x", true)[:200], "armor"},
		"far too long":             {strings.Repeat("#", 1<<20), "too large for a key file"},
		"old PEM without its .pub": {oldPEM(t, pairs["ssh-rsa"].key.(*rsa.PrivateKey)), "public key"},
	} {
		ids := new(seal.Identities)
		file := keyFile(t, c.content)
		err := ids.AddFile(file, nil)
		switch {
		case err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), file):
			t.Errorf("%s: %v; want %q, and the name of the file", name, err, c.want)
		case repeats(err, c.content):
			t.Errorf("%s: the error has its content: %v", name, err)
		}
		if ids.Len() > 0 {
			t.Errorf("%s was added", name)
		}
	}
	if err := new(seal.Identities).AddFile("/no/such/file", nil); err == nil || !strings.Contains(err.Error(), "/no/such/file") {
		t.Errorf("missing file: %v", err)
	}
}

// Errors inside an encrypted file appear only when it is decrypted.
func TestInvalidEncryptedIdentityFiles(t *testing.T) {
	pair := keyPairs(t)["native"]
	key, err := age.GenerateX25519Identity()
	expect.NoError(t, err)
	whole := encrypted(t, pair.identity, "correct horse", false)

	for name, c := range map[string]struct{ content, want string }{
		"to a recipient":    {encryptedTo(t, pair.identity, true, key.Recipient()), "not with a passphrase"},
		"cut short":         {whole[:len(whole)-5], "damaged"},
		"its header only":   {whole[:30], "header"},
		"holds a recipient": {encrypted(t, pair.recipient, "correct horse", true), "this is a recipient"},
		"holds nothing":     {encrypted(t, "", "correct horse", true), "no identities"},
		"encrypted twice":   {encrypted(t, whole, "correct horse", true), "unknown kind"},
	} {
		ids := new(seal.Identities)
		file := keyFile(t, c.content)
		expect.NoError(t, ids.AddFile(file, (&person{answer: "correct horse"}).passphrase))
		_, err := with(t, to(t, recipients(t, pair.recipient)), ids)
		t.Run(name, func(t *testing.T) { wantKeyFileError(t, err, file, c.want) })
	}
}
