package config

import (
	"slices"
	"strconv"
	"strings"

	"github.com/etcdha/etcdha/storage/seal"
)

// Encryption has the keys that encrypt, decrypt, sign and verify backups.
type Encryption struct {
	Recipients      []string
	RecipientsFiles []string
	IdentityFiles   []string
	SignKeyFile     string
	VerifyKeyFiles  []string

	// RecoveryRecipient is the recipient whose private key is kept away from the cluster, or "". It alone opens the
	// configuration and the secrets that a backup keeps.
	RecoveryRecipient string
}

// KeyFiles returns all files with keys. One that is not set is "".
func (e Encryption) KeyFiles() []string {
	return slices.Concat(e.RecipientsFiles, e.IdentityFiles, e.VerifyKeyFiles, []string{e.SignKeyFile})
}

// Encrypts reports whether new backups are encrypted.
func (e Encryption) Encrypts() bool { return len(e.Recipients)+len(e.RecipientsFiles) > 0 }

func (e *Encryption) shape() *shape {
	return &shape{"encryption", []key{
		list("recipients", &e.Recipients, recipientOf(new(seal.Recipients))),
		files("recipientsFiles", &e.RecipientsFiles),
		text("recoveryRecipient", &e.RecoveryRecipient, recipientOf(new(seal.Recipients))),
		files("identityFiles", &e.IdentityFiles),
		file("signKeyFile", &e.SignKeyFile),
		files("verifyKeyFiles", &e.VerifyKeyFiles),
	}}
}

// recipientOf returns a reader of public keys that have to fit together.
func recipientOf(all *seal.Recipients) func(*reader, value) string {
	return func(r *reader, v value) string {
		if !v.unknown() {
			if err := all.Add(v.text); err != nil {
				r.wrong(v, err.Error(), "use an age public key (age1..., printed by age-keygen -y) or an ssh public key; "+
					"for a file of keys, use recipientsFiles")
			}
		}
		return v.text
	}
}

// Rehearsal configures how backups are rehearsed.
type Rehearsal struct {
	Members    int    // 1, 3 or 5; default 3
	Kubernetes bool   // also rehearse the restore that raises revisions
	Etcd       string // binary; "" is the built-in one
}

func (h *Rehearsal) shape() *shape {
	h.Members = 3
	return &shape{"rehearsal", []key{number("members", &h.Members), boolean("kubernetes", &h.Kubernetes), dir("etcd", &h.Etcd)}}
}

// Budget limits the downloads that would grow with the number of kept backups. Zero means no limit.
type Budget struct {
	Verify int // backups that a run of verify or verify-sample reads, besides the newest one
	List   int // older backups that an instance lists in a minute, on average
}

func (b *Budget) shape() *shape {
	return &shape{"budget", []key{number("verify", &b.Verify), number("list", &b.List)}}
}

// defaultSample reads all stored bytes once a week if verify-sample runs daily.
const defaultSample = 1.0 / 7

func percentage(r *reader, v value) (float64, bool) {
	digits, percent := strings.CutSuffix(v.text, "%")
	share, err := strconv.ParseFloat(digits, 64)
	if !percent || err != nil || !(share > 0 && share <= 100) {
		r.wrong(v, "invalid percentage", "use more than 0% and at most 100%, as in 15%")
		return 0, false
	}
	return share / 100, true
}
