package initcmd

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/deploy/systemd"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/snapshot"
)

const (
	// proofRecordFile is the path of the [proofRecord]. A reboot deletes the file, and only root can write it.
	proofRecordFile = "/run/etcdha-init.proved"

	// proofLifetime is how long a later run of init may skip the configuration test after the test has passed. Between the
	// two runs, the user needs time to save the recovery key and to set up ssh.
	proofLifetime = time.Hour
)

// A proofRecord is a file that records the last successful configuration test on this host. The file holds a hash of the
// configuration and the files that were tested; see [setup.digestOf].
type proofRecord struct {
	file   string
	digest string // digest of the current installation
}

// writtenAt returns when the record was written, or the zero time if it is missing.
func (r proofRecord) writtenAt() time.Time {
	info, err := os.Stat(r.file)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// isFresh reports whether the current configuration and files have passed the configuration test within the last
// [proofLifetime].
func (r proofRecord) isFresh() bool {
	recorded, err := textfile.Read(r.file)
	age := cmdline.Now().Sub(r.writtenAt())
	return err == nil && string(recorded) == r.digest && age.Abs() < proofLifetime
}

// hasRisk reports whether the key files in a backup failed to decrypt the cluster's objects, or could not be read.
func hasRisk(checks snapshot.Checks) bool {
	return slices.ContainsFunc(checks, func(c snapshot.Check) bool { return c.LacksKeys || c.FilesUnread })
}

// proveOnce calls the function prove, which tests the configuration.
//
// If the command has --hosts, and the same configuration and files have passed the test recently, proveOnce skips the call
// and returns true. Without --hosts, proveOnce always calls prove, because the test is then the purpose of the command.
func (s *setup) proveOnce(r proofRecord, prove func() (hasPassed bool, _ error)) (isReused bool, _ error) {
	if len(s.namedHosts()) > 0 && r.isFresh() {
		s.ok("proof", "passed on this host at %s UTC, with the same settings and files", r.writtenAt().UTC().Format(time.TimeOnly))
		return true, nil
	}

	_ = os.Remove(r.file) // the file may not exist
	hasPassed, err := prove()
	if hasPassed {
		// If the write fails, the next run of init just tests the configuration again.
		_ = os.WriteFile(r.file, []byte(r.digest), secretMode)
	}
	return false, err
}

// digestOf returns a hash that identifies an installation. The hash covers the version of etcdha, the systemd unit, the
// cluster IDs, the host files that backups include, the configuration, and the files that the configuration names. The
// unit may be nil.
func (s *setup) digestOf(ctx context.Context, f *config.File, unit *systemdunit.Service) string {
	digest := sha256.New()
	fmt.Fprintf(digest, "%v\n", s.Version)

	names := []string{f.Path, systemd.EnvironmentFile}
	if unit != nil {
		for _, part := range unit.Files {
			fmt.Fprintf(digest, "%q\n", part.Text)
		}
		for _, name := range unit.List("EnvironmentFile") {
			names = append(names, strings.TrimPrefix(name, "-"))
		}
	}

	for _, c := range f.Clusters {
		fmt.Fprintf(digest, "%v\n", clusterID(ctx, c))

		files, _ := keptFiles(ctx, c).All() // cannot fail for an archive that was just created
		for _, kept := range files {
			fmt.Fprintf(digest, "%q %v %d:%d %q\n", kept.Name, kept.Mode, kept.UID, kept.GID, kept.Data)
		}
	}

	for _, ref := range f.References() {
		names = append(names, ref.Name)
	}
	for _, name := range names {
		content, _ := textfile.Read(name) // a directory or a missing file counts as empty
		fmt.Fprintf(digest, "%q\n", content)
	}
	return hex.EncodeToString(digest.Sum(nil))
}
