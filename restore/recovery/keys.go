package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

// checkKeys refuses to roll back a working cluster to data that its kube-apiservers cannot decrypt.
func (v *View) checkKeys(s *source) error {
	isUp := s.mode == modeServing && slices.ContainsFunc(v.Hosts, func(h *Host) bool { return h.APIServer.Ready })
	lacking := v.keysLackedByHosts(v.Backup.Content)
	if !isUp || lacking == nil {
		return nil
	}

	return fail.WithHint(fail.Unsafef(
		"the rollback could take the API down, because the backup contains objects that a kube-apiserver cannot read: %v", lacking),
		"%s\nthen repeat the command\nto roll back without the key and accept that the API may stay down, "+
			"first run on each host: %s", fail.Hint(lacking), advice.Command("etcdha host stop apiserver"))
}

// MissingKeys returns warnings about the encryption keys that the restored objects need, but that are missing. A plan
// without steps restores nothing. For such a plan, the warnings say which keys would be missing if the cluster lost all of
// its disks.
func (v *View) MissingKeys(p *Plan) []error {
	stored := cmp.Or(v.Backup, new(Backup)).Content
	restored := stored
	isTrial := len(p.Steps) == 0
	if v.Salvage != nil && v.source().mode == modeSalvage && !v.GoesBack() {
		restored = &v.Salvage.Content
	}

	anyHost := func(*Host) bool { return true }
	var all []error
	if isTrial || p.hasStep(anyHost, Restore) || v.hasRestoredBackup() {
		all = append(all, v.keysLackedByHosts(restored))
	}
	if isTrial || p.hasStep(anyHost, Certify) {
		all = append(all, v.keysLackedByBackup(stored, isTrial))
	}

	return filter(all, func(err error) bool { return err != nil })
}

// keysLackedByHosts returns an error that lists the encryption keys that c needs and a kube-apiserver lacks. c may be nil.
func (v *View) keysLackedByHosts(c *Content) (err error) {
	var hints []advice.Hint
	for _, u := range cmp.Or(c, new(Content)).Encryption {
		if on := v.where(func(h *Host) bool { return h.APIServer.Keys.Lacks(u) }); len(on) > 0 {
			lack := "lacks the key"
			if u.Name == kubernetes.Identity {
				lack = "lacks the provider"
			} else if on[0].APIServer.Keys[u.Name] != nil {
				lack = "has a different key named"
			}

			objects := english.Plural(int(u.Objects), "object", "")
			err = errors.Join(err, fmt.Errorf("kube-apiserver on %s %s %s (%s)", names(on), lack, u.Name, objects))
			hints = append(hints, v.addKeyHint(u, on[0].APIServer.KeysFile))
		}
	}

	return fail.WithHint(err, "%s", advice.Lines(hints...))
}

// addKeyHint explains how to add a key to the encryption configuration of a kube-apiserver. file is "" if no such
// configuration exists.
func (v *View) addKeyHint(u kubernetes.KeyUse, file string) advice.Hint {
	if u.Name == kubernetes.Identity {
		return advice.Hintf(`these Secrets are not encrypted: on each of these hosts, add "- identity: {}" as the last provider in %s`, file)
	}

	add := advice.Hintf("on each of these hosts, add %s as the last provider in %s", u.Name,
		cmp.Or(file, "a file for --encryption-provider-config"))
	if u.File == "" {
		return advice.Lines(add, otherBackupHint(cmp.Or(file, "FILE")))
	}
	return advice.Hintf("%s\nto print the key: %s",
		add, advice.Commandf("etcdha restore files %s --print %s", v.Backup.ID, text.Quote(u.File)))
}

func otherBackupHint(file string) advice.Hint {
	return advice.Hintf("look for the key in a backup from the time when it was in use: %s",
		advice.Command("etcdha restore files ID --print "+text.Quote(file)))
}

// keysLackedByBackup returns an error that lists the encryption keys that are missing from the backup's host files. c may be nil.
func (v *View) keysLackedByBackup(c *Content, isTrial bool) error {
	if c == nil {
		return nil
	}

	// If the backup includes no host files, the user presumably stores the encryption keys elsewhere. Remind the user of
	// those keys only in a real recovery. Stay silent in a trial, which only checks whether a recovery would work.
	if len(c.KeptFiles) == 0 && (isTrial || v.Backup.Files) {
		return nil
	}

	var keys []string
	for _, u := range filter(c.Encryption, func(u kubernetes.KeyUse) bool { return u.Unread > 0 && !u.IsKMS }) {
		keys = append(keys, fmt.Sprintf("the key %s (%s)", u.Name, english.Plural(int(u.Unread), "object", "")))
	}
	if len(keys) == 0 {
		return nil
	}

	err := fmt.Errorf("a new host needs %s, which backup %s does not include", strings.Join(keys, " and "), v.Backup.ID)
	if isTrial {
		return fail.WithHint(err, "%s", installer.KeepKeys)
	}
	return fail.WithHint(err,
		"on each new host, add the key to the --encryption-provider-config file of kube-apiserver. "+
			"The file must have the same path as on the old hosts\n%s", otherBackupHint("FILE"))
}
