// Package backup decides what a backup keeps besides the db, for the daemon and for every command. A configured file that is missing
// never prevents the backup of the db.
//
// It is not offered to other programs: see docs/testing.md.
package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/installation"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// Contents lists what a backup keeps besides the db.
type Contents struct {
	Files   []string // paths and presets
	Config  string   // the file of Cluster; "": the backup has no installation
	Cluster *config.Cluster
	Log     *slog.Logger
	Level   slog.Level // of the line for each file
}

// ReadFiles returns the readable files, or nil, and a usage error about the others. Call [Contents.CheckOwner] before they are saved.
func (c Contents) ReadFiles() (*snapshot.Files, error) {
	names, omitted, err := host.KeptFiles(c.Files)
	for _, name := range omitted {
		c.Log.Warn("the control plane uses a file that the backup does not include", "file", name)
	}
	for _, name := range names {
		c.Log.Log(context.Background(), c.Level, "adding a file to the backup", "file", name)
	}
	files, unread := snapshot.ReadFiles(names...)
	if err := errors.Join(err, unread); err != nil {
		return snapshot.ReadRemainingFiles(names...), fail.As(fail.ErrUsage, err)
	}
	if len(names) == 0 {
		return nil, nil
	}
	return files, nil
}

// CheckOwner returns an error if the files belong to another cluster than the etcd with this id and these client URLs.
func (c Contents) CheckOwner(ctx context.Context, clusterID uint64, endpoints []string) error {
	isListed := func(name string) bool { return slices.Contains(c.Files, name) }
	if f := host.FindAPIServer(); f != nil && f.Form != etcdservers.StaticPod && slices.ContainsFunc(host.EssentialFiles(f), isListed) {
		// The service may lack the certificate with which a unit connects, so only an answer of another cluster counts.
		if err := controlplane.CheckUses(ctx, f, clusterID, endpoints); errors.Is(err, fail.ErrUsage) {
			return err
		}
	}
	return controlplane.CheckKeptFiles(ctx, c.Files, clusterID, endpoints)
}

// SealInstallation returns the configuration and its secrets as a backup keeps them, or nil without a recovery key. to may be nil.
func (c Contents) SealInstallation(ctx context.Context, to *seal.Recipients) ([]byte, error) {
	if c.Config == "" || to == nil {
		return nil, nil
	}
	return installation.Seal(ctx, c.Config, *c.Cluster, to)
}

// Incomplete returns the error of a backup that was saved with only these files, or nil if err is nil.
func Incomplete(kept *snapshot.Files, err error) error {
	if err == nil {
		return nil
	}
	if kept != nil {
		return fmt.Errorf("the backup includes only some of the host files: %w", err)
	}
	return fmt.Errorf("the backup does not include the host files: %w", err)
}
