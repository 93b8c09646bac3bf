package option

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cronjobs/backup"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/snapshot"
)

// A Writer saves backups for a command, with the same contents as the daemon's backups.
type Writer struct {
	// Fails, if set, makes Save return an error, instead of a warning, if a configured file is missing. The backup is stored either
	// way.
	Fails bool

	// IsUnasked makes SaveFrom skip a store that does not answer soon, and return [ErrOtherLineage] unless the backup continues
	// those in the stores.
	IsUnasked bool

	// IsOptional makes SaveFrom give up if the backup makes no progress for 20 seconds, or longer for a large db.
	IsOptional bool

	contents backup.Contents
	areTyped bool
	settings Settings
}

// NewWriter returns a writer that includes the files from --with-files, or else the configured files. It fails if a
// file from --with-files cannot be read.
func (s Settings) NewWriter(c *cmdline.Call, typed []string) (*Writer, error) {
	w := &Writer{contents: backup.Contents{Log: c.Log, Level: slog.LevelDebug}, areTyped: len(typed) > 0, settings: s}
	if isOther := s.IsDefault && s.Live != s.Cluster; s.Cluster != nil && !isOther {
		w.contents.Files = s.Cluster.WithFiles
		w.contents.Config = s.File
		w.contents.Cluster = s.Cluster
	}
	if !w.areTyped {
		return w, nil
	}

	if slices.Contains(w.contents.Files, installer.NoPreset) {
		typed = append(slices.Clone(typed), installer.NoPreset)
	}
	w.contents.Files = typed
	first := w.contents
	first.Level = slog.LevelInfo
	w.contents.Log = slog.New(slog.DiscardHandler)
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

	s.Member, err = ChooseMember(ctx, cluster, &snapshot.Host{From: snapshot.FromAuto}, false)
	if err != nil {
		return nil, err
	}

	if w.IsUnasked {
		if s.Catalogs, err = storesToContinue(ctx, s); err != nil {
			return nil, err
		}
	}
	if w.IsOptional {
		return w.saveOptional(ctx, s, cluster.Endpoints())
	}
	return w.Save(ctx, s, cluster.Endpoints())
}

// Save calls [snapshot.Save]. It adds files from this host to the backup, and also the daemon's configuration and secrets.
// clientURLs are the endpoints of the cluster that s.Member belongs to.
func (w *Writer) Save(ctx context.Context, s snapshot.SaveOptions, clientURLs []string) (*snapshot.Saved, error) {
	isEncrypted := len(s.Catalogs) > 0 && s.Seal.Recipients != nil
	if !w.areTyped && !isEncrypted {
		return snapshot.Save(ctx, s)
	}

	var filesErr, err error
	s.Files, filesErr = w.contents.ReadFiles()
	fails := w.Fails && w.settings.isRequired
	if s.Files != nil {
		if foreign := w.contents.CheckOwner(ctx, s.Member.Status.Header.ClusterId, clientURLs); foreign != nil {
			s.Files = nil
			filesErr = foreign
			fails = w.Fails
		}
	}
	if filesErr != nil && w.areTyped {
		return nil, fmt.Errorf("--with-files: %w", filesErr)
	}

	var lacks error
	if isEncrypted {
		contents := w.contents
		contents.Log = s.Log
		s.Files, lacks = contents.AddClusterFiles(ctx, s.Files, s.Member.Status.Header.ClusterId, clientURLs)
	}

	// Add an encrypted copy of the daemon's configuration and secrets to the backup. This can fail if the command encrypts
	// to different public keys than the configuration file does. The backup is then saved without that copy.
	s.Installation, err = w.contents.SealInstallation(ctx, s.Seal.Recipients)
	if err != nil {
		s.Log.Debug("the backup does not include the configuration and its secrets", "error", err)
	}

	saved, err := snapshot.Save(ctx, s)
	if saved != nil && lacks != nil {
		s.Log.Warn(backup.LacksKeys, "error", lacks,
			"hint", "take the backup as a user who can read them, such as root. If you keep them elsewhere: snapshot save --with-files none")
	}
	switch {
	case saved == nil || filesErr == nil:
	case fails:
		err = errors.Join(err, fail.ReplaceHint(backup.Incomplete(s.Files, filesErr),
			"the db is stored. Correct the files in %s, or run this on a control-plane host of that cluster", w.settings.File))
	default:
		s.Log.Warn("the backup omits files that are listed in "+w.settings.File, "error", filesErr)
	}
	return saved, err
}
