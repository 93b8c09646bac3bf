package seal

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"golang.org/x/crypto/ssh"

	"github.com/etcdha/etcdha/internal/textfile"
)

// maxRecipients limits the number of recipients, so that the header stays far below age's limit of 2 MiB.
const maxRecipients = 256

// maxKeyFile limits the size of a key file in bytes. Real key files are much smaller.
const maxKeyFile = 1 << 20

// Recipients is a set of public keys that objects are encrypted to. The private key of any one recipient decrypts the
// object. The zero value is an empty set.
type Recipients struct {
	all          []age.Recipient
	fingerprints []string
	postQuantum  bool // true if all recipients are post-quantum; age does not allow a mix
}

// Add adds a recipient: age1..., the post-quantum age1pq1..., or an ssh public key (ssh-ed25519 or ssh-rsa) as in an
// authorized_keys file. Duplicates are ignored. Post-quantum recipients cannot be mixed with other types, because an
// object is only as safe as its weakest recipient.
func (r *Recipients) Add(s string) error {
	recipient, fingerprint, err := parseRecipient(strings.TrimSpace(s))
	if err != nil {
		return err
	}
	if slices.Contains(r.fingerprints, fingerprint) {
		return nil
	}

	_, postQuantum := recipient.(*age.HybridRecipient)
	switch {
	case len(r.all) == maxRecipients:
		return fmt.Errorf("more than %d recipients", maxRecipients)
	case len(r.all) > 0 && postQuantum != r.postQuantum:
		return errors.New("post-quantum recipients (age1pq1...) cannot be mixed with other recipient types: " +
			"age-keygen -pq=false creates a key that is not post-quantum")
	}

	r.all = append(r.all, recipient)
	r.fingerprints = append(r.fingerprints, fingerprint)
	r.postQuantum = postQuantum
	return nil
}

// AddFile adds the recipients in a file, one per line. It skips empty lines and lines that begin with #. A file without
// recipients is an error. An unsupported key is also an error, because its owner would otherwise find out too late that
// the key cannot decrypt anything.
func (r *Recipients) AddFile(name string) error {
	content, err := readKeyFile(name)
	if err != nil {
		return fmt.Errorf("read recipients: %w", err)
	}

	found := false
	for n, line := range keyLines(content) {
		if err := r.Add(line); err != nil {
			return fmt.Errorf("recipients file %s, line %d: %w", name, n, err)
		}
		found = true
	}

	if !found {
		return fmt.Errorf("recipients file %s has no recipients", name)
	}
	return nil
}

// Len returns the number of recipients.
func (r *Recipients) Len() int { return len(r.all) }

// IsPostQuantum reports whether the recipients are post-quantum keys.
func (r *Recipients) IsPostQuantum() bool { return r.postQuantum }

// Fingerprints returns one fingerprint per recipient: "SHA256:" followed by a hash in unpadded base64. For an ssh key,
// the fingerprint matches the output of ssh-keygen -l. For an age key, the text age1... is hashed.
func (r *Recipients) Fingerprints() []string { return slices.Clone(r.fingerprints) }

// OpenedBy returns the fingerprints of the recipients whose private keys are in ids, which may be nil.
func (r *Recipients) OpenedBy(ids *Identities) (fingerprints []string) {
	for i := range r.all {
		if ids != nil && ids.Check(&Recipients{all: r.all[i : i+1]}) == nil {
			fingerprints = append(fingerprints, r.fingerprints[i])
		}
	}
	return fingerprints
}

// parseRecipient parses a public key and also returns its fingerprint. Errors never quote s, because it may be a
// private key that was given by mistake.
func parseRecipient(s string) (age.Recipient, string, error) {
	kind, _, _ := strings.Cut(s, "1")
	switch {
	case strings.HasPrefix(strings.ToUpper(s), "AGE-"), strings.HasPrefix(s, "-----BEGIN"):
		return nil, "", errors.New("this is a secret identity (private key), not a recipient (public key)")
	case strings.ContainsAny(s, "\r\n"):
		return nil, "", errors.New("a recipient must be a single line")
	case strings.HasPrefix(s, "age1pq1"):
		recipient, err := age.ParseHybridRecipient(s)
		if err != nil {
			return nil, "", errors.New("malformed post-quantum recipient (age1pq1...)")
		}
		return recipient, nativeFingerprint(recipient), nil
	case kind == "age" && strings.Count(s, "1") > 1:
		plugin, _, _ := strings.Cut(s[len("age1"):], "1")
		return nil, "", fmt.Errorf("age plugin recipients (age1%s1...) are not supported", plugin)
	case kind == "age":
		recipient, err := age.ParseX25519Recipient(s)
		if err != nil {
			return nil, "", errors.New("malformed recipient (age1...)")
		}
		return recipient, nativeFingerprint(recipient), nil
	}
	return parseSSHRecipient(s)
}

func nativeFingerprint(recipient fmt.Stringer) string {
	sum := sha256.Sum256([]byte(recipient.String()))
	return "SHA256:" + base64.RawStdEncoding.EncodeToString(sum[:])
}

// parseSSHRecipient reads a line of an authorized_keys file, options included.
func parseSSHRecipient(s string) (age.Recipient, string, error) {
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(s))
	if err != nil {
		return nil, "", errors.New("unknown or malformed recipient: use age1..., age1pq1..., ssh-ed25519 or ssh-rsa")
	}

	var recipient age.Recipient
	switch key.Type() {
	case ssh.KeyAlgoED25519:
		recipient, err = agessh.NewEd25519Recipient(key)
	case ssh.KeyAlgoRSA:
		recipient, err = agessh.NewRSARecipient(key)
	default:
		return nil, "", fmt.Errorf("unsupported ssh key type %s: use ssh-ed25519 or ssh-rsa", key.Type())
	}
	if err != nil {
		return nil, "", fmt.Errorf("unusable %s key: %w", key.Type(), err)
	}

	return recipient, ssh.FingerprintSHA256(key), nil
}

// readKeyFile reads a file of keys. It does not check the file's mode.
func readKeyFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	content, err := io.ReadAll(io.LimitReader(f, maxKeyFile))
	if err == nil && len(content) == maxKeyFile {
		err = fmt.Errorf("%s is too large for a key file: %d KiB or more", name, maxKeyFile>>10)
	}
	return textfile.Decode(content), err
}

// keyLines yields the line number and text of each line, skipping empty lines and comments.
func keyLines(content []byte) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		n := 0
		for line := range strings.Lines(string(content)) {
			n++
			line = strings.TrimSpace(line)
			if line != "" && line[0] != '#' && !yield(n, line) {
				return
			}
		}
	}
}
