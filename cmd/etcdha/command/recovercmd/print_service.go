package recovercmd

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/recovery/fleet"
	"github.com/etcdha/etcdha/storage/seal"
)

// printDeadNodes names the Nodes of the hosts that a recovery has left behind.
func printDeadNodes(ctx context.Context, v *recovery.View, hosts *fleet.Fleet, p *progress) {
	hasSameHosts := len(v.Unreachable)+len(v.Target) == 0 && v.RolledBack() == nil
	if !p.hadWork || hasSameHosts {
		return
	}
	nodes, err := hosts.Nodes(ctx)
	if err != nil {
		p.call.Log.Warn("cannot check whether Kubernetes still has Node objects for the lost hosts", "error", err,
			"hint", "to check by hand: kubectl get nodes")
	}
	line := ""
	for _, name := range v.DeadNodes(nodes, p.began) {
		line += " " + text.Quote(name)
	}
	if line != "" {
		p.result.reportTask(p.call, "Kubernetes still has Node objects for the lost hosts. If those hosts will not return, run",
			"kubectl delete node"+line)
	}
}

const startService = "systemctl enable --now etcdha"

// printServices ends the report with the lines that bring back schedule, capture and alerts.
func (o *recoverOptions) printServices(c *cmdline.Call, v *recovery.View, isHere func(host string) bool) {
	s := v.Services()
	if len(s.Stopped) > 0 {
		o.result.reportTask(c, "The etcdha service is stopped on "+namesOf(s.Stopped)+". To start it, run on each listed host", startService)
	}
	switch installed := slices.Concat(s.Running, s.Stopped); {
	case len(s.Missing) == 0:
	case len(installed) > 0:
		_, where := chooseHost(installed, isHere)
		o.result.reportTask(c, "The etcdha service is missing on "+namesOf(s.Missing)+". Run "+where,
			"etcdha init"+hostsFlag(s.Missing))
	default:
		i, where := chooseHost(s.Missing, isHere)
		why := "The etcdha service is missing on these hosts. " +
			"Backups, change capture and alerts have stopped, unless the service runs elsewhere.\n" +
			"Run " + where + ", with the recovery key and the store's credentials"
		start := cmp.Or(hostsFlag(slices.Delete(s.Missing, i, i+1)), " && "+startService)
		o.result.reportTask(c, why, o.initLine(c, v.Backup)+start)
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

func hostsFlag(hosts []*recovery.Host) string {
	if len(hosts) == 0 {
		return ""
	}
	var all []string
	for _, h := range hosts {
		all = append(all, h.Destination)
	}
	return " --hosts " + text.Quote(strings.Join(all, ","))
}

func namesOf(hosts []*recovery.Host) string {
	var all []string
	for _, h := range hosts {
		all = append(all, h.Name)
	}
	return strings.Join(all, ", ")
}
