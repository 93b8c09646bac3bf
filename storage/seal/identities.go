package seal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"filippo.io/age/armor"
	"golang.org/x/crypto/ssh"

	"github.com/etcdha/etcdha/internal/fail"
)

// Identities is a set of private keys that decrypt objects. It is safe for concurrent use. The zero value is an empty set.
type Identities struct {
	all   []age.Identity
	files []identityFile
}

// identityFile is kept for [Identities.VerifyKeys], because a pipe can be read only once.
type identityFile struct {
	name    string
	content []byte
}

// Passphrase prompts a person for a passphrase.
type Passphrase = func(prompt string) ([]byte, error)

// AddFile adds the identities of a file, which is one of:
//
//   - age identities, AGE-SECRET-KEY-1... or the post-quantum
//     AGE-SECRET-KEY-PQ-1..., one per line. Empty lines and lines that begin with
//     # are skipped;
//   - any other text that contains such identities;
//   - such a file encrypted by age with a passphrase, binary or armored;
//   - an ssh private key, ed25519 or rsa, with or without a passphrase. The old PEM
//     format with a passphrase needs the public key in a file of the same name
//     with .pub appended.
//
// AddFile does not prompt for a passphrase. The prompt appears when an object first
// needs the identity, and a correct passphrase is remembered. If passphrase is nil,
// using a protected identity fails. Errors never contain content of the file.
func (ids *Identities) AddFile(name string, passphrase Passphrase) error {
	content, err := readKeyFile(name)
	if err != nil {
		return fmt.Errorf("read identities: %w", err)
	}

	added, err := parseIdentities(name, content, passphrase)
	if err != nil {
		return fmt.Errorf("identity file %s: %w", name, err)
	}

	ids.all = append(ids.all, added...)
	ids.files = append(ids.files, identityFile{name, content})
	return nil
}

// Len returns the number of identities. An encrypted file counts as one.
func (ids *Identities) Len() int { return len(ids.all) }

// Recipients returns the public keys of all identities that are not protected by a passphrase.
func (ids *Identities) Recipients() (all []string) {
	for _, id := range ids.all {
		switch id := id.(type) {
		case *age.X25519Identity:
			all = append(all, id.Recipient().String())
		case *age.HybridIdentity:
			all = append(all, id.Recipient().String())
		case sshIdentity:
			all = append(all, id.recipient)
		}
	}
	return all
}

func parseIdentities(name string, content []byte, passphrase Passphrase) ([]age.Identity, error) {
	ask := func() ([]byte, error) {
		if passphrase == nil {
			return nil, errors.New("it needs a passphrase, but there is no terminal for the prompt")
		}
		return passphrase(fmt.Sprintf("Passphrase of identity file %s: ", name))
	}

	trimmed := bytes.TrimSpace(content)
	switch {
	case bytes.HasPrefix(content, []byte("age-encryption.org/")):
		return []age.Identity{&lockedFile{name: name, content: content, ask: ask}}, nil
	case bytes.HasPrefix(trimmed, []byte(armor.Header)):
		binary, err := io.ReadAll(armor.NewReader(bytes.NewReader(content)))
		if err != nil {
			return nil, errors.New("its armor is malformed")
		}
		return []age.Identity{&lockedFile{name: name, content: binary, ask: ask}}, nil
	case bytes.HasPrefix(trimmed, []byte("-----BEGIN")):
		id, err := parseSSHIdentity(name, content, ask)
		return []age.Identity{id}, err
	}
	return parseNativeIdentities(content)
}

func parseNativeIdentities(content []byte) ([]age.Identity, error) {
	all, err := parseIdentityLines(content)
	if err == nil {
		return all, nil
	}

	if found := findInNote(content); len(found) > 0 {
		return found, nil
	}
	return nil, fail.WithHint(err, "an age private key begins with AGE-SECRET-KEY-1, and has 74 characters on one line; "+
		"a post-quantum key begins with AGE-SECRET-KEY-PQ-1, and has 77")
}

func parseIdentityLines(content []byte) ([]age.Identity, error) {
	var all []age.Identity
	for n, line := range keyLines(content) {
		id, err := parseNativeIdentity(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		all = append(all, id)
	}

	if len(all) == 0 {
		return nil, errors.New("it has no identities")
	}
	return all, nil
}

// parseNativeIdentity parses one age identity. It replaces age's errors, because they can quote the private key.
func parseNativeIdentity(line string) (id age.Identity, err error) {
	switch {
	case strings.HasPrefix(line, "AGE-SECRET-KEY-PQ-1"):
		id, err = age.ParseHybridIdentity(line)
	case strings.HasPrefix(line, "AGE-SECRET-KEY-1"):
		id, err = age.ParseX25519Identity(line)
	case strings.HasPrefix(line, "AGE-PLUGIN-"):
		return nil, errors.New("age plugin identities (AGE-PLUGIN-...) are not supported")
	case strings.HasPrefix(line, "age1"), strings.HasPrefix(line, "ssh-"):
		return nil, errors.New("this is a recipient (public key), not an identity (private key)")
	default:
		return nil, errors.New("unknown kind of identity")
	}
	if err != nil {
		return nil, errors.New("malformed identity")
	}
	return id, nil
}

// sshIdentity is an ssh key without a passphrase. Unlike the types of agessh, it knows the text of its public key.
type sshIdentity struct {
	age.Identity
	recipient string
}

func withPublicKey(id age.Identity, content []byte) (age.Identity, error) {
	signer, err := ssh.ParsePrivateKey(content)
	if err != nil {
		return nil, err
	}
	return sshIdentity{id, string(bytes.TrimSpace(ssh.MarshalAuthorizedKey(signer.PublicKey())))}, nil
}

func parseSSHIdentity(name string, content []byte, ask func() ([]byte, error)) (age.Identity, error) {
	id, err := agessh.ParseIdentity(content)
	if err == nil {
		return withPublicKey(id, content)
	}

	missing, ok := errors.AsType[*ssh.PassphraseMissingError](err)
	if !ok {
		return nil, errors.New("malformed or unsupported private key: ssh keys must be ed25519 or rsa")
	}

	public := missing.PublicKey // only the OpenSSH format includes the public key
	if public == nil {
		public, err = readPublicKey(name + ".pub")
		if err != nil {
			return nil, err
		}
	}

	locked := &lockedSSH{name: name}
	locked.key, err = agessh.NewEncryptedSSHIdentity(public, content, func() ([]byte, error) {
		answer, err := ask()
		locked.asked = true
		locked.askErr = err
		return answer, err
	})
	if err != nil {
		return nil, fmt.Errorf("unsupported ssh key of type %s: ed25519 and rsa are supported", public.Type())
	}
	return locked, nil
}

func readPublicKey(name string) (ssh.PublicKey, error) {
	content, err := readKeyFile(name)
	if err != nil {
		return nil, fmt.Errorf("read the public key file of the ssh key: %w", err)
	}
	key, _, _, _, err := ssh.ParseAuthorizedKey(content)
	if err != nil {
		return nil, fmt.Errorf("%s is not an ssh public key", name)
	}
	return key, nil
}

// identityError reports a problem with an identity, such as a wrong passphrase. It does not mean that the object is damaged.
type identityError struct{ err error }

func (e *identityError) Error() string { return e.err.Error() }

func (e *identityError) Unwrap() error { return e.err }

func newIdentityError(name string, err error) error {
	return &identityError{fmt.Errorf("identity file %s: %w", name, err)}
}

// lockedSSH is an ssh key with a passphrase.
type lockedSSH struct {
	name string

	mu     sync.Mutex // serializes passphrase prompts
	key    *agessh.EncryptedSSHIdentity
	asked  bool
	askErr error
}

func (l *lockedSSH) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.asked = false
	l.askErr = nil
	fileKey, err := l.key.Unwrap(stanzas)
	switch {
	case l.askErr != nil:
		return nil, newIdentityError(l.name, l.askErr)
	case err != nil && l.asked && !errors.Is(err, age.ErrIncorrectIdentity):
		return nil, newIdentityError(l.name, errors.New("the passphrase is wrong, or the private key does not match the public key"))
	}
	return fileKey, err
}

// lockedFile is a file of identities that is encrypted with a passphrase.
type lockedFile struct {
	name    string
	content []byte // the encrypted file, without ASCII armor
	ask     func() ([]byte, error)

	mu    sync.Mutex // serializes passphrase prompts
	plain []byte
	all   []age.Identity
}

// open decrypts the file, unless an earlier call has.
func (l *lockedFile) open() (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.all != nil {
		return nil
	}

	l.plain, err = l.unlock()
	if err == nil {
		l.all, err = parseNativeIdentities(l.plain)
	}
	if err != nil {
		return newIdentityError(l.name, err)
	}
	return nil
}

func (l *lockedFile) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	if err := l.open(); err != nil {
		return nil, err
	}

	for _, id := range l.all {
		if fileKey, err := id.Unwrap(stanzas); !errors.Is(err, age.ErrIncorrectIdentity) {
			return fileKey, err
		}
	}
	return nil, age.ErrIncorrectIdentity
}

func (l *lockedFile) unlock() ([]byte, error) {
	r, err := age.Decrypt(bytes.NewReader(l.content), &promptingIdentity{ask: l.ask})
	if noMatch, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		if len(noMatch.StanzaTypes) == 1 && noMatch.StanzaTypes[0] == scryptStanza {
			return nil, errors.New("the passphrase is wrong")
		}
		return nil, errors.New("it is encrypted, but not with a passphrase")
	}
	if err != nil {
		return nil, err
	}

	plain, err := io.ReadAll(r)
	if err != nil {
		return nil, errors.New("it is damaged")
	}
	return plain, nil
}

// scryptStanza is the stanza type in the header of a passphrase-encrypted age file.
const scryptStanza = "scrypt"

// promptingIdentity is an age identity that prompts for a passphrase, but only for a passphrase-encrypted file.
type promptingIdentity struct{ ask func() ([]byte, error) }

func (a *promptingIdentity) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	if len(stanzas) != 1 || stanzas[0].Type != scryptStanza {
		return nil, age.ErrIncorrectIdentity
	}

	passphrase, err := a.ask()
	if err != nil {
		return nil, err
	}

	id, err := age.NewScryptIdentity(string(passphrase))
	if err != nil {
		return nil, err // the passphrase is empty
	}
	return id.Unwrap(stanzas)
}

// decrypt reads the age header and returns a reader of the decrypted payload.
func (ids *Identities) decrypt(stored io.Reader) (io.Reader, error) {
	if ids == nil || len(ids.all) == 0 {
		return nil, fmt.Errorf("stored object is encrypted: %w", ErrNoIdentity)
	}

	r, err := age.Decrypt(stored, ids.all...)
	if err != nil {
		return nil, ids.explain(err)
	}
	return r, nil
}

// decryptAt is like decrypt, but allows random access. It also returns the size of the decrypted payload.
func (ids *Identities) decryptAt(stored io.ReaderAt, size int64) (io.ReaderAt, int64, error) {
	if ids == nil || len(ids.all) == 0 {
		return nil, 0, fmt.Errorf("stored object is encrypted: %w", ErrNoIdentity)
	}

	r, n, err := age.DecryptReaderAt(stored, size, ids.all...)
	if err != nil {
		return nil, 0, ids.explain(err)
	}
	return r, n, nil
}

// explain converts an error from age into [ErrNoIdentity], an error about an identity file, or [ErrDamaged].
func (ids *Identities) explain(err error) error {
	if noMatch, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return fail.As(ErrNoIdentity, fmt.Errorf(
			"stored object is encrypted, and the given identity does not match (identities tried: %d, recipients: %d)",
			len(ids.all), len(noMatch.StanzaTypes)))
	}
	if own, ok := errors.AsType[*identityError](err); ok {
		return own.err
	}
	return damagedError(fmt.Errorf("%.200s", err.Error())) // truncate, because age's errors can quote lines of any length
}
