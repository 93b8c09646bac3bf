package recovercmd

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/storage/seal"
)

const startService = "systemctl enable --now etcdha"

// addServiceTasks adds the lines that bring back schedule, capture and alerts.
func (o *recoverOptions) addServiceTasks(c *cmdline.Call, v *recovery.View, isHere func(host string) bool) {
	s := v.Services()
	if len(s.Stopped) > 0 {
		o.result.addTask("The etcdha service is stopped on "+namesOf(s.Stopped)+". To start it, run on each listed host", startService)
	}
	switch installed := slices.Concat(s.Running, s.Stopped); {
	case len(s.Missing) == 0:
	case len(installed) > 0:
		_, where := chooseHost(installed, isHere)
		o.result.addTask("The etcdha service is missing on "+namesOf(s.Missing)+". Run "+where,
			"etcdha init"+recovery.HostsFlag(s.Missing))
	default:
		i, where := chooseHost(s.Missing, isHere)
		why := "The etcdha service is missing on these hosts. " +
			"Unless it runs elsewhere, or cron takes the backups, nothing protects the cluster.\n" +
			"To set it up, run " + where + ", with the store's credentials and any recovery key"
		start := cmp.Or(recovery.HostsFlag(slices.Delete(s.Missing, i, i+1)), " && "+startService)
		o.result.addTask(why, o.initLine(c, v.Backup)+start)
	}
}

// chooseHost prefers the host on which the user has typed.
func chooseHost(hosts []*recovery.Host, isHere func(host string) bool) (index int, where string) {
	if i := slices.IndexFunc(hosts, func(h *recovery.Host) bool { return isHere(h.Name) }); i >= 0 {
		return i, "here"
	}
	return 0, "on " + hosts[0].Name
}

// initLine returns the command that sets up the first host. It works in a new shell that has the credentials.
func (o *recoverOptions) initLine(c *cmdline.Call, b *recovery.Backup) string {
	line := "etcdha init --store " + quotePlace(option.WithVariables(o.store.URLElsewhere(o.store.URLs.Value()[b.Store.Index])))
	if b.Name != option.DefaultName {
		line += " --cluster " + text.Quote(b.Name)
	}
	if len(b.Keys) == 0 {
		return line
	}
	key, given := "FILE", o.store.Identities.Value()
	if kept := b.Installation; kept != nil { // without the recovery key, it has no recipients
		given = slices.DeleteFunc(slices.Clone(given), func(file string) bool { return !hasKeyOf(file, kept.Recipients) })
	}
	if c.IsSet("identity") && len(given) == 1 {
		key = quotePlace(given[0])
	}
	line += " --recovery-key " + key
	for _, file := range o.store.VerifyKeys.Value() {
		line += " --verify-key " + quotePlace(file)
	}
	return line
}

// hasKeyOf reports whether a file has the private key of one of the recipients. A pipe cannot be read a second time.
func hasKeyOf(file string, recipients []string) bool {
	var keys seal.Identities
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || keys.AddFile(file, nil) != nil {
		return false
	}
	return slices.ContainsFunc(keys.Recipients(), func(r string) bool { return slices.Contains(recipients, r) })
}

// quotePlace returns a URL or a path for a shell in another directory.
func quotePlace(place string) string {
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
