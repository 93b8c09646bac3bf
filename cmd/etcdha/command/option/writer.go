package option

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cronjobs/backup"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
)

// A Writer saves the backups of a command, with the same contents as those of the daemon.
type Writer struct {
	// Fails makes a backup without all configured files an error, after it is stored. Otherwise that is a warning.
	Fails bool

	contents backup.Contents
	areTyped bool
	settings Settings
}

// NewWriter returns a writer for the values of --with-files, or else for the configured files. It refuses typed files that it cannot read.
func (s Settings) NewWriter(c *cmdline.Call, typed []string) (*Writer, error) {
	w := &Writer{contents: backup.Contents{Log: c.Log, Level: slog.LevelDebug}, areTyped: len(typed) > 0, settings: s}
	if isOther := s.IsDefault && s.Live != s.Cluster; s.Cluster != nil && !isOther {
		w.contents.Files, w.contents.Config, w.contents.Cluster = s.Cluster.WithFiles, s.File, s.Cluster
	}
	if !w.areTyped {
		return w, nil
	}
	w.contents.Files = typed
	first := w.contents
	first.Level, w.contents.Log = slog.LevelInfo, slog.New(slog.DiscardHandler)
	if _, err := first.ReadFiles(); err != nil {
		return nil, fmt.Errorf("--with-files: %w", err)
	}
	return w, nil
}

// SaveFrom connects, chooses a member, and saves.
func (w *Writer) SaveFrom(ctx context.Context, config etcdclient.Config, s snapshot.SaveOptions) (*snapshot.Saved, error) {
	cluster, err := snapshot.Connect(ctx, config, s.Log)
	if err != nil {
		return nil, err
	}
	defer cluster.Close()
	if s.Member, err = ChooseMember(ctx, cluster, &snapshot.Host{From: snapshot.FromAuto}, false); err != nil {
		return nil, err
	}
	return w.Save(ctx, s, EndpointsOf(cluster))
}

// Save is [snapshot.Save] with the files and the installation. endpoints are the client URLs of the cluster of s.Member.
func (w *Writer) Save(ctx context.Context, s snapshot.SaveOptions, endpoints []string) (*snapshot.Saved, error) {
	if !w.areTyped && (len(s.Catalogs) == 0 || s.Seal.Recipients == nil) {
		return snapshot.Save(ctx, s)
	}
	var unkept, err error
	s.Files, unkept = w.contents.ReadFiles()
	fails := w.Fails && w.settings.isRequired
	if s.Files != nil {
		if foreign := w.contents.CheckOwner(ctx, s.Member.Status.Header.ClusterId, endpoints); foreign != nil {
			s.Files, unkept, fails = nil, foreign, w.Fails
		}
	}
	if unkept != nil && w.areTyped {
		return nil, fmt.Errorf("--with-files: %w", unkept)
	}
	if s.Installation, err = w.contents.SealInstallation(ctx, s.Seal.Recipients); err != nil { // the line may have other keys
		s.Log.Debug("the backup does not include the configuration and its secrets", "error", err)
	}
	saved, err := snapshot.Save(ctx, s)
	switch {
	case saved == nil || unkept == nil:
	case fails:
		err = errors.Join(err, fail.ReplaceHint(backup.Incomplete(s.Files, unkept),
			"the db is stored. Correct the files in %s, or run this on a control-plane host of that cluster", w.settings.File))
	default:
		s.Log.Warn("the backup omits files that are listed in "+w.settings.File, "error", unkept)
	}
	return saved, err
}

// EndpointsOf returns the client URLs at which the members have answered.
func EndpointsOf(cluster *snapshot.Cluster) (all []string) {
	for _, m := range cluster.Members {
		all = append(all, m.Endpoint)
	}
	return all
}
