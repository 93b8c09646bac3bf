package s3

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

// MayLock implements [storage.Versioner]. It does not retry, so that callers do not wait twice for a server that is down.
func (s *Store) MayLock(ctx context.Context) (bool, error) {
	if s.LockMode != "" {
		return true, nil
	}

	out, err := s.client.GetObjectLockConfiguration(ctx, &s3.GetObjectLockConfigurationInput{Bucket: &s.Bucket},
		func(o *s3.Options) { o.Retryer = aws.NopRetryer{} })
	switch {
	case err == nil:
		return out.ObjectLockConfiguration != nil && out.ObjectLockConfiguration.ObjectLockEnabled != "", nil
	case code(err) == "ObjectLockConfigurationNotFoundError":
		return false, nil
	case status(err) >= http.StatusBadRequest:
		return true, nil
	}
	return true, storageError(ctx, err)
}

// firstPageSize is the size of the first page when a version listing starts after a given key. It is small, because the
// caller skips through millions of versions by reading a few entries and then starting a new listing further ahead.
const firstPageSize = 16

// Versions implements [storage.Versioner].
func (s *Store) Versions(ctx context.Context, prefix, after string) iter.Seq2[[]storage.Version, error] {
	return func(yield func([]storage.Version, error) bool) {
		in := &s3.ListObjectVersionsInput{Prefix: new(s.prefixed(prefix))}
		if after != "" {
			in.KeyMarker = new(s.prefixed(after))
			in.MaxKeys = aws.Int32(firstPageSize)
		}

		open := make(histories)
		for page, err := range s.versionPages(ctx, in) {
			if err != nil {
				yield(nil, err)
				return
			}

			for _, h := range open.add(page) {
				if all := s.versionsOf(h); len(all) > 0 && !yield(all, nil) {
					return
				}
			}
		}
	}
}

// VersionDirs implements [storage.Versioner].
func (s *Store) VersionDirs(ctx context.Context, dir string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for page, err := range s.versionPages(ctx, &s3.ListObjectVersionsInput{Prefix: new(s.prefixed(dir)), Delimiter: new("/")}) {
			if err != nil {
				yield("", err)
				return
			}

			for _, p := range page.CommonPrefixes {
				if !yield(strings.TrimPrefix(aws.ToString(p.Prefix), s.prefixed("")), nil) {
					return
				}
			}
		}
	}
}

func (s *Store) versionPages(ctx context.Context, in *s3.ListObjectVersionsInput) iter.Seq2[*s3.ListObjectVersionsOutput, error] {
	return func(yield func(*s3.ListObjectVersionsOutput, error) bool) {
		in.Bucket = &s.Bucket
		for {
			page, err := s.client.ListObjectVersions(ctx, in)
			if err != nil {
				yield(nil, versionsError(ctx, err))
				return
			}

			if !yield(page, nil) || !aws.ToBool(page.IsTruncated) {
				return
			}

			key := aws.ToString(page.NextKeyMarker)
			id := aws.ToString(page.NextVersionIdMarker)
			if key == "" || key == aws.ToString(in.KeyMarker) && id == aws.ToString(in.VersionIdMarker) {
				yield(nil, storageError(ctx, protocol.Foreign("the listing cannot be continued: its next-page marker is missing or repeated")))
				return
			}
			in.KeyMarker = &key
			in.VersionIdMarker = nilIfZero(id)
			in.MaxKeys = nil
		}
	}
}

func versionsError(ctx context.Context, err error) error {
	switch {
	case status(err) == http.StatusForbidden:
		return fail.WithHint(fmt.Errorf("%w: %w", storage.ErrNoVersions, &briefError{err}),
			"to find deleted backups in a versioned bucket, grant s3:ListBucketVersions, s3:GetObjectVersion and s3:GetObjectRetention")
	case isRefused(err), status(err) == http.StatusMethodNotAllowed:
		return storage.ErrNoVersions
	}
	return fmt.Errorf("read versions: %w", storageError(ctx, err))
}

// history holds the versions and delete markers of one key, newest first.
type history struct {
	versions []types.ObjectVersion
	markers  []time.Time
}

// histories groups the versions and delete markers of a listing by key. The entries of one key can span several pages.
type histories map[string]history

// add records the entries of a page. It removes and returns the histories that are now complete, sorted by key.
func (open histories) add(page *s3.ListObjectVersionsOutput) (complete []history) {
	for _, v := range page.Versions {
		h := open[aws.ToString(v.Key)]
		// Skip duplicates: versitygw starts a page with the last version of the previous page.
		if n := len(h.versions); n == 0 || aws.ToString(h.versions[n-1].VersionId) != aws.ToString(v.VersionId) {
			open[aws.ToString(v.Key)] = history{append(h.versions, v), h.markers}
		}
	}

	for _, m := range page.DeleteMarkers {
		h := open[aws.ToString(m.Key)]
		open[aws.ToString(m.Key)] = history{h.versions, append(h.markers, aws.ToTime(m.LastModified))}
	}

	for _, name := range slices.Sorted(maps.Keys(open)) {
		if mayContinue(page, name) {
			break
		}
		complete = append(complete, open[name])
		delete(open, name)
	}
	return complete
}

// mayContinue reports whether the next page may contain more versions of the named object. It cannot rely on
// NextKeyMarker, because MinIO's marker is not a key.
func mayContinue(page *s3.ListObjectVersionsOutput, name string) bool {
	var last []string
	if n := len(page.Versions); n > 0 {
		last = append(last, aws.ToString(page.Versions[n-1].Key))
	}
	if n := len(page.DeleteMarkers); n > 0 {
		last = append(last, aws.ToString(page.DeleteMarkers[n-1].Key))
	}

	return aws.ToBool(page.IsTruncated) && (len(last) == 0 || slices.Contains(last, name))
}

func (s *Store) versionsOf(h history) (all []storage.Version) {
	slices.SortFunc(h.markers, time.Time.Compare)
	for i, listed := range slices.Backward(h.versions) {
		key, ok := s.key(listed.Key)
		if !ok {
			return nil
		}

		v := storage.Version{
			File: s.source(key, listed.VersionId).File(aws.ToInt64(listed.Size), h.writtenAt(i)),
			ID:   aws.ToString(listed.VersionId), ETag: aws.ToString(listed.ETag), Current: aws.ToBool(listed.IsLatest),
			LockedUntil: func(ctx context.Context) (time.Time, error) { return s.lockedUntil(ctx, listed.Key, listed.VersionId) },
		}
		if !v.Current {
			v.Hidden, v.Deleted = h.hiddenAt(i)
		}
		all = append(all, v)
	}
	return all
}

// writtenAt returns when version i was written. It corrects for versitygw, which swaps the timestamps of a deleted
// version and its delete marker.
func (h history) writtenAt(i int) time.Time {
	own := aws.ToTime(h.versions[i].LastModified)
	deleted := len(h.versions) == 1 && !aws.ToBool(h.versions[0].IsLatest) && len(h.markers) > 0
	if deleted && h.markers[len(h.markers)-1].Before(own) {
		return h.markers[0]
	}
	return own
}

// hiddenAt returns when version i stopped being current, and whether it was deleted rather than overwritten.
func (h history) hiddenAt(i int) (at time.Time, deleted bool) {
	own := aws.ToTime(h.versions[i].LastModified)
	marker, _ := slices.BinarySearchFunc(h.markers, own, time.Time.Compare)
	hasMarker := marker < len(h.markers)

	switch {
	case hasMarker && (i == 0 || h.markers[marker].Before(aws.ToTime(h.versions[i-1].LastModified))):
		return h.markers[marker], true
	case i == 0: // versitygw stamps a deleted version with the time of its deletion
		return own, true
	}
	return aws.ToTime(h.versions[i-1].LastModified), false
}

func (s *Store) lockedUntil(ctx context.Context, name, version *string) (time.Time, error) {
	object, err := s.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &s.Bucket, Key: name, VersionId: version})
	switch {
	case code(err) == codeNotFound: // a lifecycle rule has just removed the version
		return time.Time{}, nil
	case err != nil:
		return time.Time{}, versionsError(ctx, err)
	case object.ObjectLockLegalHoldStatus == types.ObjectLockLegalHoldStatusOn:
		return storage.Forever, nil
	case object.ObjectLockRetainUntilDate != nil:
		return *object.ObjectLockRetainUntilDate, nil
	}

	// Request the retention explicitly. HEAD omits the lock if the credentials may not read it, and versitygw omits it
	// for all old versions.
	out, err := s.client.GetObjectRetention(ctx, &s3.GetObjectRetentionInput{Bucket: &s.Bucket, Key: name, VersionId: version})
	switch {
	case code(err) == "NoSuchObjectLockConfiguration", status(err) == http.StatusNotFound, isRefused(err), err == nil && out.Retention == nil:
		return time.Time{}, nil
	case err != nil:
		return time.Time{}, versionsError(ctx, err)
	}
	return aws.ToTime(out.Retention.RetainUntilDate), nil
}
