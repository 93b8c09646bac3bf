package recovercmd

import (
	"cmp"
	"context"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/installation"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// A recovery needs neither the service nor the installation, so it does not wait long for them.
const (
	serviceLimit      = 5 * time.Second
	installationLimit = 10 * time.Second
	// installationDepth is how many backups are read: those that were taken by hand have no installation.
	installationDepth = 10
)

// serviceOfHost returns the state of the service on this host.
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

// installationOf returns the installation of an encrypted backup, or else of a backup shortly before it, or nil. A rollback takes that
// of the newest backup, since keys may have been retired after its moment.
func installationOf(ctx context.Context, stores *source.Stores, url string, b *recovery.Backup, q recovery.Query) *recovery.Installation {
	i := slices.IndexFunc(stores.Open, func(s source.Store) bool { return s.URL == url })
	if i < 0 || len(b.Keys) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, installationLimit)
	defer cancel()
	catalog := stores.Open[i].Catalog
	listed, _ := catalog.Index(ctx) // without an installation, the report says which backup to take by hand
	slices.SortFunc(listed, func(a, b snapshot.Listing) int { return strings.Compare(a.ID, b.ID) })
	listed = slices.DeleteFunc(listed, func(l snapshot.Listing) bool { return q.At == "" && l.ID > b.ID })
	var newest *snapshot.Encryption
	for _, l := range slices.Backward(listed[max(0, len(listed)-installationDepth):]) {
		found, err := catalog.Read(ctx, l)
		if err != nil || found.Encryption == nil {
			continue
		}
		newest = cmp.Or(newest, found.Encryption)
		if len(found.Installation) > 0 {
			return describeInstallation(found, catalog.Identities, newest.Recipients)
		}
	}
	return nil
}

// describeInstallation ignores an installation with a recipient that is not among keys, which open a newer backup.
func describeInstallation(b *snapshot.Backup, identities *seal.Identities, keys []string) *recovery.Installation {
	in, err := installation.Open(b.Manifest, identities)
	if err != nil {
		return new(recovery.Installation)
	}
	for _, recipient := range in.Recipients() {
		var one seal.Recipients
		if one.Add(recipient) != nil || !slices.Contains(keys, one.Fingerprints()[0]) {
			return nil
		}
	}
	return &recovery.Installation{Recipients: in.Recipients(), Files: in.KeptFiles(), Signs: in.Signs()}
}
