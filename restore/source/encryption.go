package source

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
	"github.com/etcdha/etcdha/storage/seal"
)

// checkEncryption tests whether the host files in a backup have the keys to decrypt its Kubernetes objects. It returns no
// check if no object is encrypted at rest.
func (s *Source) checkEncryption(ctx context.Context, v *snapshot.Verification) (snapshot.Checks, error) {
	isReadable := v.Report != nil && v.Checks.ContentErr() == nil
	if s.Backup == nil || !isReadable || len(v.Report.Values.Encrypted) == 0 {
		return nil, nil
	}

	start := s.now()
	files, err := s.KeptFiles(ctx)
	isUnknown := errors.Is(err, fail.ErrVerification) || errors.Is(err, seal.ErrNoIdentity)
	if err != nil && !isUnknown {
		return nil, err
	}

	uses, err := kubernetes.TryKeys(ctx, v.DB, files)
	if err != nil || len(uses) == 0 {
		return nil, err
	}

	var check snapshot.Check
	switch {
	case s.Backup.Files == nil:
		check.Verdict = snapshot.NotAsked
		check.Detail = "the backup includes no host files; a new host needs " + describeKeys(uses)
	case isUnknown:
		check = s.unreadFilesCheck(ctx, uses)
	default:
		check = keyCheck(uses)
	}

	check.Name = snapshot.RungEncryption
	check.Seconds = s.now().Sub(start).Seconds()
	return snapshot.Checks{check}, nil
}

// CheckKeys returns a [fail.ErrFindings] if a rehearsal found that the backup's host files cannot decrypt its Kubernetes
// objects. That is not a failed verification, because the snapshot is intact.
func CheckKeys(checks snapshot.Checks) error {
	i := slices.IndexFunc(checks, func(c snapshot.Check) bool { return c.LacksKeys })
	if i < 0 {
		return nil
	}
	return fail.As(fail.ErrFindings, fmt.Errorf("a new host could not decrypt the Kubernetes objects: %s", checks[i].Detail))
}

// unreadFilesCheck returns the result of the encryption check for a backup whose host files cannot be read. If the previous
// rehearsal found that encryption keys are missing, it returns that finding again. Only a backup's newest report is
// consulted, so a new report without the finding would hide it.
func (s *Source) unreadFilesCheck(ctx context.Context, uses []kubernetes.KeyUse) snapshot.Check {
	// The error can be ignored, because another check covers unreadable reports.
	if last, _ := s.Catalog.LatestReport(ctx, s.Backup, snapshot.ReportRehearsal); last != nil {
		if i := slices.IndexFunc(last.Checks, func(c snapshot.Check) bool { return c.LacksKeys }); i >= 0 {
			return last.Checks[i]
		}
	}

	detail := "the host files in the backup cannot be read here; a new host needs " + describeKeys(uses)
	return snapshot.Check{Verdict: snapshot.NotComparable, Detail: detail, FilesUnread: true}
}

// KeptFiles returns the contents of the backup's host files, keyed by path.
func (s *Source) KeptFiles(ctx context.Context) (map[string][]byte, error) {
	files := make(map[string][]byte)
	if s.Backup == nil || s.Backup.Files == nil {
		return files, nil
	}

	archive, err := s.Catalog.Files(ctx, s.Backup)
	if err != nil {
		return nil, err
	}
	all, err := archive.All()
	for _, f := range all {
		files[f.Name] = f.Data
	}
	return files, err
}

// keyCheck returns the result of the encryption check. The result names keys, but no objects or files, because reports are
// stored unencrypted.
func keyCheck(uses []kubernetes.KeyUse) snapshot.Check {
	var missing, plugins []string
	var proven []kubernetes.KeyUse
	var decrypted int64
	for _, u := range uses {
		key := fmt.Sprintf("%s (%s)", u.Name, english.Plural(int(u.Unread), "object", ""))
		switch {
		case u.IsKMS:
			plugins = append(plugins, "backups cannot include the key used by KMS plugin "+key)
		case u.Differs:
			missing = append(missing, "the host files in the backup contain a different encryption key named "+key)
		case u.Unread > 0:
			missing = append(missing, "the host files in the backup do not contain encryption key "+key)
		default:
			proven = append(proven, u)
			decrypted += u.Objects
		}
	}

	check := snapshot.Check{Verdict: snapshot.Match, LacksKeys: len(missing) > 0}
	parts := slices.Concat(missing, plugins)
	if len(parts) > 0 {
		check.Verdict = snapshot.NotComparable
	}
	if len(proven) > 0 {
		parts = append(parts, fmt.Sprintf("the host files in the backup decrypt %s with %s", english.Plural(int(decrypted), "object", ""),
			describeKeys(proven)))
	}
	check.Detail = strings.Join(parts, "; ")
	return check
}

func describeKeys(uses []kubernetes.KeyUse) string {
	var names []string
	for _, u := range uses {
		names = append(names, u.Name)
	}
	return english.PluralWord(len(names), "the key ", "the keys ") + english.WordSeries(names, "and")
}
