package recovercmd

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/storage/seal"
)

const startService advice.Command = "systemctl enable --now etcdha"

// addServiceTasks adds tasks to start or reinstall the etcdha service, so that scheduled backups, capture and alerts resume.
func (o *recoverOptions) addServiceTasks(c *cmdline.Call, v *recovery.View, isLocal func(host string) bool) {
	s := v.Services()
	if len(s.Stopped) > 0 {
		o.result.addTask("The etcdha service is stopped on "+namesOf(s.Stopped)+". To start it, run on each listed host", startService)
	}

	switch installed := slices.Concat(s.Running, s.Stopped); {
	case len(s.Missing) == 0:
	case len(installed) > 0:
		_, where := chooseHost(installed, isLocal)
		o.result.addTask("The etcdha service is missing on "+namesOf(s.Missing)+". Run "+where,
			advice.Command("etcdha init"+recovery.HostsFlag(s.Missing)))
	default:
		i, where := chooseHost(s.Missing, isLocal)
		why := "The etcdha service is missing on these hosts. " +
			"Unless it runs elsewhere, or cron takes the backups, nothing protects the cluster.\n" +
			"To set it up, run " + where + ", with the store's credentials and any recovery key"
		others := recovery.HostsFlag(slices.Delete(s.Missing, i, i+1))
		setUp := advice.Command("etcdha init" + o.initFlags(c, v.Backup) + others)
		if others == "" {
			setUp += " && " + startService
		}
		o.result.addTask(why, setUp)
	}
}

// chooseHost picks the host on which the user should run a command. It prefers the local host.
func chooseHost(hosts []*recovery.Host, isLocal func(host string) bool) (index int, where string) {
	if i := slices.IndexFunc(hosts, func(h *recovery.Host) bool { return isLocal(h.Name) }); i >= 0 {
		return i, "here"
	}
	return 0, "on " + hosts[0].Name
}

// initFlags returns the flags with which "etcdha init" sets up the first host. They work in any shell that
// has the store's credentials.
func (o *recoverOptions) initFlags(c *cmdline.Call, b *recovery.Backup) string {
	url, _ := option.Locate(o.store.URLElsewhere(o.store.URLs.Value()[b.Store.Index])) // init reports the error
	flags := " --store " + quoteLocation(url)
	if b.Name != option.DefaultName {
		flags += " --cluster " + text.Quote(b.Name)
	}
	if len(b.Keys) == 0 {
		return flags
	}

	key := "FILE"
	given := o.store.Identities.Value()
	// Keep only the key files that match a public key in the saved configuration. Those public keys are known only if the user
	// gave the recovery key, which decrypts that configuration.
	if kept := b.Installation; kept != nil {
		given = slices.DeleteFunc(slices.Clone(given), func(file string) bool { return !hasKeyOf(file, kept.Recipients) })
	}
	if c.IsSet("identity") && len(given) == 1 {
		key = quoteLocation(given[0])
	}
	flags += " --recovery-key " + key

	for _, file := range o.store.VerifyKeyFiles() {
		flags += " --verify-key " + quoteLocation(file)
	}
	if o.store.AcceptsUnsigned() {
		flags += " --verify-key " + option.NoVerifyKey
	}
	return flags
}

// hasKeyOf reports whether a file contains the private key of one of the recipients. It returns false for a pipe, which
// cannot be read twice.
func hasKeyOf(file string, recipients []string) bool {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return false
	}

	var keys seal.Identities
	if err := keys.AddFile(file, nil); err != nil {
		return false
	}
	return slices.ContainsFunc(keys.Recipients(), func(r string) bool { return slices.Contains(recipients, r) })
}

// quoteLocation quotes a URL or a path for the shell. It makes a path absolute, so that it works from any directory.
func quoteLocation(place string) string {
	if path, err := filepath.Abs(place); err == nil && !strings.Contains(place, "://") {
		place = path
	}
	return text.Quote(place)
}

func namesOf(hosts []*recovery.Host) string {
	var all []string
	for _, h := range hosts {
		all = append(all, h.Name)
	}
	return strings.Join(all, ", ")
}
