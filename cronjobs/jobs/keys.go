package jobs

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/keys"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// keysWait limits the time to read the keys, or other files of a cluster.
const keysWait = 10 * time.Second

const hangHint = "the file may be on an unresponsive network mount; move it to a local disk"

// readFiles calls do with a timeout, because the files that do reads may be on a hung mount. While an earlier read is
// hung, readFiles fails immediately, except for occasional retries; see [callTracker.claimRetry].
func readFiles[T any](w *Worker, what string, do func() (T, error)) (value T, err error) {
	s := w.Stores
	name := w.cluster.Name + " " + what

	s.mu.Lock()
	k := s.files[name]
	if k == nil {
		k = &callTracker{now: w.Now, log: w.Log, inFlight: make(map[*call]struct{})}
		s.files[name] = k
	}
	s.mu.Unlock()

	if since := k.hungSince(); !since.IsZero() && !k.claimRetry() {
		return value, fail.WithHint(fmt.Errorf("read %s: an earlier read has been hanging since %s",
			what, since.UTC().Format(time.RFC3339)), hangHint)
	}

	ctx, cancel := context.WithTimeout(context.Background(), s.keysWait)
	defer cancel()
	value, err = callTracked(ctx, k, cancel, func(*call) (T, error) { return do() })
	if errors.Is(err, storage.ErrUnavailable) {
		return value, fail.WithHint(fmt.Errorf("read %s: timed out after %s", what, s.keysWait), hangHint)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.files, name) // the read returned, so forget earlier hung reads
	return value, err
}

// readKeys reads the keys to encrypt, decrypt, sign and verify backups.
func (w *Worker) readKeys(e config.Encryption) error {
	var err error
	w.seal.AllowsPlain = e.AllowsPlain
	w.seal.Recipients, err = keys.Recipients(keys.Option{Name: "recipients", Values: e.Recipients},
		keys.Option{Name: "recipientsFiles", Values: e.RecipientsFiles})
	if err == nil {
		err = fail.As(fail.ErrUsage, w.seal.Check())
	}
	if err != nil {
		return err
	}

	w.identities, err = keys.Identities(keys.Option{Name: "identityFiles", Values: e.IdentityFiles}, noPassphrase)
	if err != nil {
		return err
	}

	if e.SignKeyFile != "" {
		w.signKey, err = snapshot.ReadSignKey(e.SignKeyFile)
		if err != nil {
			return err
		}
	}

	w.verifyKeys, err = keys.Verify(e.VerifyKeyFiles)
	if err != nil {
		return err
	}

	w.noteKeys(e.RecoveryRecipient)
	return w.checkKeys()
}

// noteKeys stores the fingerprints of the keys, which observations report. The recovery argument is the public recovery
// key, or "". That key was already validated when the configuration was read.
func (w *Worker) noteKeys(recovery string) {
	key := new(seal.Recipients)
	if err := key.Add(recovery); err == nil {
		w.keys.Recovery = key.Fingerprints()[0]
	}

	if all := w.seal.Recipients; all != nil {
		w.keys.Recipients = all.Fingerprints()
		w.keys.Own = all.OpenedBy(w.identities)
	}
}

// digestOfRecipients returns a short hash of the configured recipients, which daemons compare with each other. It
// returns "" if there are no recipients, or if some come from files, because files can change while the daemon runs.
func digestOfRecipients(e config.Encryption) string {
	all, err := keys.Recipients(keys.Option{Values: e.Recipients}, keys.Option{})
	if err != nil || len(e.Recipients) == 0 || len(e.RecipientsFiles) > 0 {
		return ""
	}

	fingerprints := slices.Sorted(slices.Values(all.Fingerprints()))
	fingerprints = slices.Compact(fingerprints)
	sum := sha256.Sum256([]byte(strings.Join(fingerprints, " ")))
	return hex.EncodeToString(sum[:8])
}

// ErrUnsigned means that a cluster requires signed backups, but has no signing key. It is a [fail.ErrUsage].
var ErrUnsigned = fail.WithHint(fail.Usagef("verifyKeyFiles is set without a signKeyFile: "+
	"the daemon would reject its own unsigned backups"), "set signKeyFile, or remove verifyKeyFiles")

// checkKeys returns an error if the daemon could not read its own backups with these keys.
func (w *Worker) checkKeys() error {
	if signs := w.cluster.ReadFor == "" || w.cluster.ReadFor == jobname.Snapshot; !signs || len(w.verifyKeys) == 0 {
		return nil
	}
	if w.signKey == nil {
		return ErrUnsigned
	}

	own := w.signKey.Public()
	if !slices.ContainsFunc(w.verifyKeys, func(key ed25519.PublicKey) bool { return key.Equal(own) }) {
		return fail.WithHint(fail.Usagef(
			"verifyKeyFiles does not include the public key for signKeyFile: the daemon would reject its own backups"),
			"to create the public key: %s\nadd that file to verifyKeyFiles; you can keep the earlier keys in the list",
			advice.Command("openssl pkey -in SIGN.pem -pubout -out VERIFY.pem"))
	}
	return nil
}

// errWrongIdentity means that no configured identity can decrypt the backups. Backups are still taken, because another
// host may have the right key.
var errWrongIdentity = fail.WithHint(fail.Usagef("no key in identityFiles can decrypt the backups"), "%s", status.KeyHint)

// CheckIdentities returns an error if identities are configured, but none can decrypt data encrypted to the cluster's recipients.
func (w *Worker) CheckIdentities() error {
	if w.identities == nil || w.seal.Recipients == nil {
		return nil
	}

	err := w.identities.Check(w.seal.Recipients)
	if errors.Is(err, seal.ErrNoIdentity) {
		return errWrongIdentity
	}
	return fail.As(fail.ErrUsage, err)
}

// CheckPlain returns an error for each store that would refuse the cluster's backups because they are unencrypted. It ignores the
// stores that cannot be read.
func (w *Worker) CheckPlain(ctx context.Context) (refused []error) {
	_, failed := split(queryStores(ctx, w, scanWait, func(ctx context.Context, s *configuredStore) (struct{}, error) {
		return struct{}{}, w.checkPlainIn(ctx, s)
	}))
	return slices.DeleteFunc(failed, func(err error) bool { return !errors.Is(err, snapshot.ErrUnencrypted) })
}

func (w *Worker) checkPlainIn(ctx context.Context, s *configuredStore) error {
	if err := snapshot.CheckPlainURL(s.config.URL, w.seal); err != nil || w.seal.IsChosen() {
		return err
	}

	v, err := w.openStore(ctx, s)
	if err != nil {
		return err
	}
	return v.CheckPlain(ctx, w.seal)
}

// noPassphrase refuses an identity that needs a passphrase, because a daemon cannot prompt for it.
func noPassphrase(string) ([]byte, error) {
	return nil, fail.WithHint(errors.New("the key needs a passphrase, which a daemon cannot enter"),
		"use an identity without a passphrase, in a file with mode 0600")
}
