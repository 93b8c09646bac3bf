// Package backup collects the contents of a backup other than the database: host files and the daemon's configuration.
// The daemon and all commands use it. A missing host file never prevents the backup of the database.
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

// Contents describes what a backup includes in addition to the database.
type Contents struct {
	Files []string // paths of host files, and presets such as "kubeadm", that the user has named

	// Config is the path of the configuration file that defines Cluster. If it is empty, the backup includes no configuration.
	Config string

	Cluster *config.Cluster
	Log     *slog.Logger
	Level   slog.Level // level at which each included file is logged
}

// ReadFiles reads the named host files. If some files are unreadable, it returns the remaining files together with a usage
// error. The result is nil if no file was read. Call [Contents.CheckOwner] before saving the files.
func (c Contents) ReadFiles() (*snapshot.Files, error) { return c.readFiles(slog.LevelWarn) }

// readFiles logs at omittedLevel the files that a preset leaves out, such as the key of an external CA.
func (c Contents) readFiles(omittedLevel slog.Level) (*snapshot.Files, error) {
	names, omitted, err := host.KeptFiles(c.Files)
	for _, name := range omitted {
		c.Log.Log(context.Background(), omittedLevel, "the control plane uses a file that the backup does not include", "file", name)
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

// CheckOwner returns an error if the host files do not belong to the etcd cluster with the given ID and client URLs.
func (c Contents) CheckOwner(ctx context.Context, clusterID uint64, endpoints []string) error {
	isListed := func(name string) bool { return slices.Contains(c.Files, name) }
	if f := host.FindAPIServer(); f != nil && f.Form != etcdservers.StaticPod && slices.ContainsFunc(host.EssentialFiles(f), isListed) {
		// The etcdha service may lack the client certificate of a kube-apiserver that runs as a systemd unit. Ignore
		// connection errors, and fail only if a different cluster responds.
		if err := controlplane.CheckUses(ctx, f, clusterID, endpoints); errors.Is(err, fail.ErrUsage) {
			return err
		}
	}

	return controlplane.CheckKeptFiles(ctx, c.Files, clusterID, endpoints)
}

// SealInstallation returns the encrypted configuration and secrets to store in a backup. It returns nil if no recovery
// key is configured, or if the recipients are nil.
func (c Contents) SealInstallation(ctx context.Context, to *seal.Recipients) ([]byte, error) {
	if c.Config == "" || to == nil {
		return nil, nil
	}
	return installation.Seal(ctx, c.Config, *c.Cluster, to)
}

// LacksKeys is the warning about an error of [Contents.AddClusterFiles].
const LacksKeys = "the backup lacks CAs or keys of this control-plane node. Without them, new hosts cannot restore the cluster, " +
	"or decrypt its Secrets"

// Incomplete wraps err to say that a backup lacks some or all host files. kept holds the files that were saved.
// Incomplete returns nil if err is nil.
func Incomplete(kept *snapshot.Files, err error) error {
	if err == nil {
		return nil
	}
	if kept != nil {
		return fmt.Errorf("the backup includes only some of the host files: %w", err)
	}
	return fmt.Errorf("the backup does not include the host files: %w", err)
}
