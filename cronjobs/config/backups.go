package config

import (
	"slices"
	"strconv"
	"strings"

	"github.com/etcdha/etcdha/storage/seal"
)

// Encryption configures the keys that encrypt, decrypt, sign and verify backups.
type Encryption struct {
	Recipients      []string
	RecipientsFiles []string
	IdentityFiles   []string
	SignKeyFile     string
	VerifyKeyFiles  []string

	// AllowsPlain is true if the file has "recipients: [none]". Recipients is then empty.
	AllowsPlain bool

	// RecoveryRecipient is the public half of the recovery key, or "" if none is configured. The private half is kept
	// outside the cluster. Only the recovery key can decrypt the configuration and secrets that are saved in a backup.
	RecoveryRecipient string
}

// KeyFiles returns the paths of all key files. The result contains "" if SignKeyFile is not set.
func (e Encryption) KeyFiles() []string {
	return slices.Concat(e.RecipientsFiles, e.IdentityFiles, e.VerifyKeyFiles, []string{e.SignKeyFile})
}

// Encrypts reports whether new backups are encrypted.
func (e Encryption) Encrypts() bool { return len(e.Recipients)+len(e.RecipientsFiles) > 0 }

// RecipientFlags returns the values of --encrypt-to that have the same effect as the key "recipients".
func (e Encryption) RecipientFlags() []string {
	if e.AllowsPlain {
		return []string{seal.NoRecipients}
	}
	return e.Recipients
}

func (e *Encryption) shape() *shape {
	return &shape{"encryption", []key{
		e.recipients(),
		files("recipientsFiles", &e.RecipientsFiles),
		text("recoveryRecipient", &e.RecoveryRecipient, recipientOf(new(seal.Recipients))),
		files("identityFiles", &e.IdentityFiles),
		file("signKeyFile", &e.SignKeyFile),
		files("verifyKeyFiles", &e.VerifyKeyFiles),
	}}
}

// recipientOf returns a function that validates a public key by adding it to the given set. The key must be
// compatible with the keys that are already in the set.
func recipientOf(all *seal.Recipients) func(*reader, value) string {
	return func(r *reader, v value) string {
		if !v.unknown() {
			if err := all.Add(v.text); err != nil {
				r.reject(v, err.Error(),
					"use an age public key (age1..., printed by age-keygen -y) or an ssh public key; for a file of keys, use recipientsFiles")
			}
		}
		return v.text
	}
}

// recipients defines the key "recipients". Its item [seal.NoRecipients] sets AllowsPlain, and is left out of Recipients.
func (e *Encryption) recipients() key {
	readKey := recipientOf(new(seal.Recipients))
	k := list("recipients", &e.Recipients, func(r *reader, v value) string {
		if v.text == seal.NoRecipients {
			e.AllowsPlain = true
			return v.text
		}
		return readKey(r, v)
	})

	readList := k.read
	k.read = func(r *reader, from section) bool {
		isGiven := readList(r, from)
		e.Recipients = slices.DeleteFunc(e.Recipients, func(item string) bool { return item == seal.NoRecipients })
		return isGiven
	}
	return k
}

// checkRecipients refuses [seal.NoRecipients] beside a public key.
func (r *reader) checkRecipients(e *Encryption) {
	if e.AllowsPlain && e.Encrypts() {
		r.reject(r.values[&e.Recipients][0], "none turns off encryption, but the cluster also has public keys",
			"remove none, or remove the other recipients and recipientsFiles")
	}
}

// Rehearsal configures how backups are rehearsed.
type Rehearsal struct {
	Members    int    // 1, 3 or 5; default 3
	Kubernetes bool   // also rehearse raising the revision, as a restore for Kubernetes must
	Etcd       string // path of the etcd binary, or "" for the built-in etcd
}

func (h *Rehearsal) shape() *shape {
	h.Members = 3
	return &shape{"rehearsal", []key{number("members", &h.Members), boolean("kubernetes", &h.Kubernetes), dir("etcd", &h.Etcd)}}
}

// Budget limits the store traffic that would otherwise grow with the number of backups. A zero field means no limit.
type Budget struct {
	// Verify is the number of older backups that a run of verify or verify-sample reads in addition to the newest backup.
	Verify int

	// List is the average number of older backups that a daemon lists per minute.
	List int
}

func (b *Budget) shape() *shape {
	return &shape{"budget", []key{number("verify", &b.Verify), number("list", &b.List)}}
}

// defaultSample is the default fraction of the stored bytes that one run of verify-sample reads. With daily runs, all
// bytes are read once a week.
const defaultSample = 1.0 / 7

// percentage reads a value such as 15% as a fraction between 0 and 1.
func percentage(r *reader, v value) (float64, bool) {
	share, ok := parsePercentage(v.text)
	if !ok {
		r.reject(v, "invalid percentage", "use more than 0% and at most 100%, as in 15%")
	}
	return share, ok
}

// parsePercentage converts a text such as 15% to a fraction. It accepts more than 0%, and at most 100%.
func parsePercentage(text string) (share float64, ok bool) {
	digits, hasSign := strings.CutSuffix(text, "%")
	percent, err := strconv.ParseFloat(digits, 64)

	isInRange := percent > 0 && percent <= 100
	if !hasSign || err != nil || !isInRange {
		return 0, false
	}
	return percent / 100, true
}
