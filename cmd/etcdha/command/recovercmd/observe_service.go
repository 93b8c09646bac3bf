package recovercmd

import (
	"context"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/installation"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// These constants limit two lookups: the state of the etcdha service, and the service's configuration as saved in a backup. The
// limits are low, because a recovery can proceed even if both lookups fail.
const (
	serviceLimit      = 5 * time.Second
	installationLimit = 10 * time.Second

	// installationDepth is the maximum number of backups to search for an installation. Manual backups do not contain
	// an installation.
	installationDepth = 10
)

// serviceOfHost returns the state of the etcdha service on this host, or "" if it is unknown.
func serviceOfHost(ctx context.Context) recovery.Service {
	if isConfigured, err := option.HasOwnConfig(option.DefaultConfig); err == nil && !isConfigured {
		return recovery.ServiceMissing
	}
	if !option.IsDir("/run/systemd/system") {
		return ""
	}

	ctx, cancel := context.WithTimeout(ctx, serviceLimit)
	defer cancel()
	out, err := exec.CommandContext(ctx, "systemctl", "show", "--property=LoadState,ActiveState", "etcdha.service").Output()
	switch properties := strings.Fields(string(out)); {
	case err != nil || len(properties) == 0:
		return ""
	case slices.Contains(properties, "LoadState=not-found"):
		return recovery.ServiceMissing
	case slices.Contains(properties, "ActiveState=active"):
		return recovery.ServiceRuns
	}
	return recovery.ServiceStopped
}

// installationOf describes the installation (the daemon's configuration and secrets) that is saved in the encrypted backup b.
// If b has none, it searches the backups before b. It returns nil if it finds no usable installation.
func installationOf(ctx context.Context, stores *source.Stores, url string, b *recovery.Backup) *recovery.Installation {
	i := slices.IndexFunc(stores.Open, func(s source.Store) bool { return s.URL == url })
	if i < 0 || len(b.Keys) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, installationLimit)
	defer cancel()

	catalog := stores.Open[i].Catalog
	found, err := installation.Find(backupsUpTo(ctx, catalog, b), catalog.Identities)
	switch {
	case found.From == nil, errors.Is(err, installation.ErrOutdated), len(found.Missing) > 0:
		// Without a usable saved configuration, the recovery's final report tells the user how to take a backup manually.
		return nil
	case err != nil:
		return new(recovery.Installation)
	}
	return &recovery.Installation{Recipients: found.Recipients(), Files: found.KeptFiles(), Signs: found.Signs()}
}

// backupsUpTo walks back from b until it finds a backup that contains an installation (the daemon's saved configuration). It
// returns the encrypted backups from that one up to b, oldest first. It skips backups of other clusters with the same name.
func backupsUpTo(ctx context.Context, catalog *snapshot.Catalog, b *recovery.Backup) []*snapshot.Backup {
	listed, _ := catalog.Index(ctx) // on error, no installation is found
	i := slices.IndexFunc(listed, func(l snapshot.Listing) bool { return l.ID == b.ID && l.Lineage == b.Lineage })
	if i < 0 {
		return nil
	}

	own, err := catalog.Read(ctx, listed[i])
	if err != nil || own.Encryption == nil {
		return nil
	}

	all := []*snapshot.Backup{own}
	listed = slices.DeleteFunc(listed, func(l snapshot.Listing) bool { return l.ID >= b.ID })
	for n := 1; n < installationDepth && len(listed) > 0 && len(all[0].Installation) == 0; n++ {
		last := catalog.LastListed(listed)
		older, err := catalog.Read(ctx, last)
		isOther := err == nil && isOfOtherCluster(older, own)
		if err == nil && !isOther && older.Encryption != nil {
			all = slices.Insert(all, 0, older)
		}

		listed = slices.DeleteFunc(listed, func(l snapshot.Listing) bool { return l.Lineage == last.Lineage && (isOther || l.ID == last.ID) })
	}
	return all
}

func isOfOtherCluster(b, own *snapshot.Backup) bool {
	isUnrelated := own.Origin != nil && slices.Contains(own.Origin.Unrelated, b.Cluster.Lineage)
	return isUnrelated || b.Cluster.Lineage != own.Cluster.Lineage && b.IsRivalOf(own)
}
