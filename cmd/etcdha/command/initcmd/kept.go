package initcmd

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/installation"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// kept is an etcdha installation that was found in a backup.
type kept struct {
	installation.Found
	backups []*snapshot.Backup // all encrypted backups of the cluster, oldest first
}

const unusableHint = "if a newer version of etcdha took the backup, run init with that version; " +
	"otherwise write the configuration yourself: docs/daemon.md"

// findKept returns the daemon's configuration and secrets that are saved in the backups. It returns nil if no backup
// contains them, or if the encryption keys have been replaced since they were saved.
func (s *setup) findKept(backups []*snapshot.Backup, key *seal.Identities) (*kept, error) {
	found, err := installation.Find(backups, key)
	switch {
	case found.From == nil || !isRecipient(key.Recipients()[0], found.From):
		return nil, nil
	case errors.Is(err, seal.ErrNoIdentity):
		return nil, existingKeysError(fmt.Errorf(
			"%s is not the recovery key: it can decrypt the data in backup %s, but not the etcdha configuration saved in that backup",
			s.recoveryKey, found.From.ID))
	case errors.Is(err, installation.ErrOutdated):
		s.warn("left out", "%v", err)
		return nil, nil
	}
	return &kept{found, backups}, fail.WithHint(err, unusableHint)
}

// restoreConfig writes the daemon's configuration and secrets that were found in a backup. It does not take the etcd
// connection settings and the credentials from the backup. It takes those from forHost, which is a configuration that was
// generated for this host.
func (s *setup) restoreConfig(set *settings, forHost string) error {
	k := set.kept
	local := installation.Host{Config: []byte(forHost), Secrets: make(map[string][]byte), IsSigned: set.isSigned}
	local.IsStore = func(url string) bool { return option.SamePlace(url, set.URL) }
	for name, content := range set.contents {
		local.Secrets[name] = []byte(content)
	}

	omitted, err := k.Fit(local)
	if err != nil {
		return err
	}

	content, f, err := k.Config()
	if err == nil && !slices.Contains(k.Recipients(), set.RecoveryRecipient) {
		err = errors.New("the recovery key is not among the encryption recipients in that configuration")
	}
	if err != nil {
		return fail.WithHint(fail.Verificationf("the etcdha configuration saved in backup %s cannot be used: %v", k.From.ID, err),
			unusableHint)
	}

	s.printKept(set, f, omitted)
	if s.DryRun { // do not print the configuration, which may contain secrets
		return nil
	}

	var files []file
	for name, secret := range k.Secrets {
		files = append(files, file{filepath.Join(filepath.Dir(s.config), name), string(secret)})
	}
	if err := s.write(files, content); err != nil {
		return fail.WithHint(err, "run this command as root, or pass --config FILE")
	}

	s.ok("configuration", "%s", s.config)
	return nil
}

// printKept lists the stores, the files to back up and the encryption recipients in a configuration that was restored from
// a backup. The user must review them, because anyone could have written an unsigned backup.
func (s *setup) printKept(set *settings, f *config.File, omitted []string) {
	k := set.kept
	c := f.Clusters[0]
	s.ok("installation", "from backup %s: %s, %s, %s", k.From.ID,
		english.Plural(len(c.Jobs), "job", ""), english.Plural(len(f.Webhooks), "webhook", ""),
		english.Plural(len(pingURLs(f)), "ping", ""))
	for _, store := range c.Stores {
		s.ok("backups to", "%s", source.Place(store.URL))
	}
	if len(c.WithFiles) > 0 {
		s.ok("files", "%s", strings.Join(c.WithFiles, ", "))
	}

	for _, recipient := range k.Recipients() {
		isProved := set.isSigned || recipient == set.RecoveryRecipient
		if i := slices.IndexFunc(k.backups, func(b *snapshot.Backup) bool { return !isRecipient(recipient, b) }); i >= 0 && !isProved {
			s.warn("recipient",
				"%s is not a recipient of backup %s, but new backups will be encrypted to this key: make sure that this key is yours",
				recipient, k.backups[i].ID)
		} else {
			s.ok("recipient", "%s", recipient)
		}
	}
	for _, key := range k.Missing {
		s.warn("recipient", "the key %s decrypts the newest backup, but will not decrypt future backups: add it as a recipient in %s",
			key, s.config)
	}

	for _, setting := range omitted {
		s.warn("left out", "%s", setting)
	}
}

// printNotKept lists the settings that the user must add by hand. It is for the case that no backup contains a copy of the
// daemon's configuration and secrets.
func (s *setup) printNotKept(set *settings) {
	missing := []string{"further stores and recipients", "changed schedules"}
	if set.Ping == "" {
		missing = slices.Insert(missing, 0, "pings")
	}
	if set.Webhook == "" {
		missing = slices.Insert(missing, 0, "the webhook")
	}

	s.warn("installation", "some settings could not be restored from the backups. If you need them, add them to %s: %s",
		s.config, strings.Join(missing, ", "))
}

func (s *setup) warn(step, format string, args ...any) {
	detail := console.Unbroken(s.out, advice.Hintf(format, args...))
	console.PrintCheck(s.out, snapshot.Check{Name: step, Verdict: snapshot.NotComparable, Detail: detail})
}
