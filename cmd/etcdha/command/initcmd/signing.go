package initcmd

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/keys"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
	"github.com/etcdha/etcdha/storage/seal"
)

// signing describes how a cluster begins to sign with a new key.
type signing struct {
	signFile, verifyFile string
	earlier              []ed25519.PublicKey // the keys that have signed its backups so far
	catalogs             []*snapshot.Catalog // the stores that may have backups
}

// beginSigning creates the signing key and the file of verify keys, and returns these keys.
//
// If the cluster has never signed, it also signs the existing backups. They were trusted so far, and would otherwise be
// refused by every restore and kept by every prune. This happens only once: the verify keys are written last, and from then
// on an unsigned backup is refused, whatever its date.
func (s *setup) beginSigning(ctx context.Context, g signing) ([]ed25519.PublicKey, error) {
	key, err := ensureSignKey(g.signFile)
	if err != nil {
		return nil, err
	}

	if len(g.earlier) == 0 {
		if err := s.signExisting(ctx, g.catalogs, key); err != nil {
			return nil, err
		}
	}

	all := slices.Concat(g.earlier, missingFrom(g.earlier, key.Public().(ed25519.PublicKey)))
	content := ""
	for _, public := range all {
		content += string(seal.VerifyKeyPEM(public))
	}
	return all, file{g.verifyFile, content}.create(secretMode)
}

// ensureSignKey returns the signing key in a file. It creates the file if it is missing.
func ensureSignKey(name string) (ed25519.PrivateKey, error) {
	if !isMissing(name) {
		return snapshot.ReadSignKey(name)
	}

	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return key, file{name, string(pem.EncodeToMemory(&pem.Block{Type: textfile.PrivateKey, Bytes: der}))}.create(secretMode)
}

func (s *setup) signExisting(ctx context.Context, catalogs []*snapshot.Catalog, key ed25519.PrivateKey) error {
	for _, catalog := range catalogs {
		stop := s.Waiting(func() string { return "sign the backups in " + catalog.Store.String() })
		n, err := catalog.SignExisting(ctx, key)
		stop()

		if errors.Is(err, snapshot.ErrOtherSigner) && s.store.AcceptsUnsigned() {
			continue
		}
		if errors.Is(err, snapshot.ErrOtherSigner) {
			return fail.WithHint(fail.As(fail.ErrUsage, err), "add --verify-key FILE with the public half of that key\n"+
				"if it is lost, add --verify-key %[1]s; to restore or prune these backups, you then also need --verify-key %[1]s",
				option.NoVerifyKey)
		}
		if err != nil {
			return err
		}

		if n > 0 {
			s.ok("signatures", "signed %s in %s", english.Plural(n, "earlier backup", ""), catalog.Store)
		}
	}
	return nil
}

// beginConfiguredSigning creates the key files that the user has added to the configuration of a cluster that has never
// signed. The recovery key's file shows whether it has, because a lost key must not be replaced silently.
func (s *setup) beginConfiguredSigning(ctx context.Context, c config.Cluster) error {
	e := c.Encryption
	isWanted := e.SignKeyFile != "" && len(e.VerifyKeyFiles) == 1 && isMissing(e.VerifyKeyFiles[0])
	if !isWanted {
		return nil
	}

	recovery, ok := s.recoveryKeyOf(c)
	if !ok {
		return fail.WithHint(fail.Usagef("%s is missing", e.VerifyKeyFiles[0]),
			"if it was lost, copy it from another node\nto begin to sign, pass your saved recovery key: --recovery-key FILE")
	}
	named, _ := recovery.verifyKeys() // Signers reports a damaged key below
	if len(named) > 0 && len(s.store.VerifyKeys.Value()) == 0 {
		return fail.WithHint(fail.Usagef("%s is missing", e.VerifyKeyFiles[0]), "if it was lost, copy it from another node\n"+
			"if %s belongs to several clusters, and this one has never signed, add --verify-key none", recovery.name)
	}

	earlier, err := s.store.Signers(recovery.verifyKeys)
	if err != nil || s.Would("create %s, and sign the existing backups", e.SignKeyFile) {
		return err
	}

	g := signing{signFile: e.SignKeyFile, verifyFile: e.VerifyKeyFiles[0], earlier: earlier}
	for _, configured := range c.Stores {
		open := storage.OpenOptions{Now: cmdline.Now, Random: cmdline.Random, Log: s.Log, Secrets: configured.Secrets()}
		store, err := kinds.Open(ctx, configured.URL, false, open)
		if err != nil {
			return err
		}
		g.catalogs = append(g.catalogs, &snapshot.Catalog{Store: store, Cluster: c.Name})
	}

	_, err = s.beginSigning(ctx, g)
	return err
}

// completeRecoveryKey adds the configured verify keys to the file of the recovery key, if that file is here and lacks them.
func (s *setup) completeRecoveryKey() error {
	f, err := option.ReadConfig(s.config)
	if err != nil {
		return err
	}

	for _, c := range f.Clusters {
		if err := s.addVerifyKeys(c); err != nil {
			return err
		}
	}
	return nil
}

func (s *setup) addVerifyKeys(c config.Cluster) error {
	recovery, ok := s.recoveryKeyOf(c)
	if !ok {
		return nil
	}

	configured, configuredErr := keys.Verify(c.Encryption.VerifyKeyFiles)
	named, namedErr := recovery.verifyKeys()
	lines := seal.VerifyKeyLines(missingFrom(named, configured...))
	if err := cmp.Or(configuredErr, namedErr); err != nil || lines == "" {
		return fail.As(fail.ErrUsage, err)
	}

	if err := recovery.appendLines(lines); err != nil {
		return fail.WithHint(fmt.Errorf("add the verify key to the recovery key's file: %w", err),
			"add this to the file and to your saved copy, and repeat the command:\n%s", strings.TrimSpace(lines))
	}
	s.warn("signatures", "added the verify key to %s: save the whole file again, in place of your copy", recovery.name)
	return nil
}

// appendLines adds lines to the end of an existing file.
func (f file) appendLines(lines string) error {
	if !utf8.ValidString(f.content) {
		return fmt.Errorf("%s is not in UTF-8", f.name)
	}
	if !strings.HasSuffix(f.content, "\n") {
		lines = "\n" + lines
	}

	w, err := os.OpenFile(f.name, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = w.WriteString(lines)
	return errors.Join(err, w.Sync(), w.Close())
}

// missingFrom returns the wanted keys that are not in the list.
func missingFrom(list []ed25519.PublicKey, wanted ...ed25519.PublicKey) []ed25519.PublicKey {
	return slices.DeleteFunc(slices.Clone(wanted), func(key ed25519.PublicKey) bool {
		return slices.ContainsFunc(list, func(listed ed25519.PublicKey) bool { return key.Equal(listed) })
	})
}

func isMissing(name string) bool {
	_, err := os.Stat(name)
	return errors.Is(err, fs.ErrNotExist)
}
