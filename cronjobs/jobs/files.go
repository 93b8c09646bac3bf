package jobs

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/etcdha/etcdha/cronjobs/backup"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
)

// KeptFiles reads the host files that the configuration names. It returns nil if there are none. If some files
// are unreadable, it returns the readable files together with the error.
func (w *Worker) KeptFiles() (*snapshot.Files, error) {
	if len(w.cluster.WithFiles) == 0 {
		return nil, nil
	}

	files, err := readFiles(w, "files to keep", w.contents().ReadFiles)
	if files != nil {
		if foreign := w.checkKeptFiles(); foreign != nil {
			files = nil
			err = foreign
		}
	}

	return files, fail.WithHint(err, "the daemon needs read access to these files on every host. If a host lacks one, copy it there, "+
		"or run no daemon there. %s", accessHint)
}

var accessHint = advice.Hintf("A pod can read a file if you add its path to files or --with-files, and apply the manifests again. "+
	"The service cannot read some places, such as /home and /root. To grant access, run as root on each host: %s",
	advice.Command("etcdha init"))

// AddClusterFiles adds the control plane's CAs and keys to the result of [Worker.KeptFiles], if the backups are encrypted. The
// error says what the result lacks. See [backup.Contents.AddClusterFiles].
func (w *Worker) AddClusterFiles(named *snapshot.Files) (*snapshot.Files, error) {
	if w.seal.Recipients == nil {
		return named, nil
	}

	files, err := readFiles(w, "the keys of the control plane", func() (*snapshot.Files, error) {
		ctx, cancel := context.WithTimeout(context.Background(), keysWait/2) // leaves time to read the files
		defer cancel()
		return w.contents().AddClusterFiles(ctx, named, w.id.Load(), w.finder.Known())
	})
	return cmp.Or(files, named), fail.ReplaceHint(err, "if you keep them elsewhere, set files: none. %s", accessHint)
}

// warnOfMissingKeys logs an error of [Worker.AddClusterFiles], unless it is nil.
func (w *Worker) warnOfMissingKeys(lacks error) {
	if lacks != nil {
		w.Log.Warn(backup.LacksKeys, "error", lacks, "hint", fail.Hint(lacks))
	}
}

func (w *Worker) contents() backup.Contents {
	return backup.Contents{Files: w.cluster.WithFiles, Config: w.Config, Cluster: &w.cluster, Log: w.Log, Level: slog.LevelDebug}
}

// checkKeptFiles returns an error if the host files belong to the control plane of another cluster. The check is
// skipped until an endpoint has responded: before that, the cluster id is unknown and no backup is taken.
func (w *Worker) checkKeptFiles() error {
	id := w.id.Load()
	if id == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), keysWait)
	defer cancel()
	return w.contents().CheckOwner(ctx, id, w.finder.Known())
}

// hasMoreFiles reports whether a new backup would include host files that b lacks.
func (s *snapshotRun) hasMoreFiles(b *snapshot.Backup) bool {
	if b.Files == nil {
		return s.files != nil
	}
	hasAll := s.files != nil && s.filesErr == nil && s.keysErr == nil
	return b.Files.Incomplete && hasAll
}

// installation returns the sealed configuration and its secrets, or nil. A backup is complete without them, so a failure is only logged.
func (w *Worker) installation() []byte {
	sealed, err := w.SealInstallation()
	if err != nil {
		w.Log.Warn("the backup does not include the configuration and its secrets", "error", err)
	}
	return sealed
}

// SealInstallation returns the configuration and its secrets, encrypted for inclusion in a backup. It returns nil if
// there is no recovery key.
func (w *Worker) SealInstallation() ([]byte, error) {
	return readFiles(w, "the installation", func() ([]byte, error) {
		return w.contents().SealInstallation(context.Background(), w.seal.Recipients)
	})
}
