package s3

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// List implements [storage.Store]. It skips objects whose names are not valid keys.
func (s *Store) List(ctx context.Context, prefix string) iter.Seq2[storage.Object, error] {
	return bucket.Objects(s.files(ctx, prefix))
}

// Browse implements [storage.Browser].
func (s *Store) Browse(ctx context.Context) iter.Seq2[storage.File, error] { return s.files(ctx, "") }

func (s *Store) files(ctx context.Context, prefix string) iter.Seq2[storage.File, error] {
	return func(yield func(storage.File, error) bool) {
		if !bucket.CanBeginKey(prefix) {
			return
		}

		for page, err := range s.pages(ctx, prefix, "") {
			if err != nil {
				yield(storage.File{}, err)
				return
			}

			for _, o := range page.Contents {
				name, ok := strings.CutPrefix(aws.ToString(o.Key), s.prefixed(""))
				if ok && !yield(s.source(name, nil).File(aws.ToInt64(o.Size), aws.ToTime(o.LastModified)), nil) {
					return
				}
			}
		}
	}
}

// ListAfter implements [storage.Seeker].
func (s *Store) ListAfter(ctx context.Context, prefix, after string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		for page, err := range s.serverPages(ctx, prefix, "", new(s.prefixed(after))) {
			if err == nil && isSeaweedFS(page) { // SeaweedFS has listing bugs that can be corrected only in a complete listing
				err = errors.ErrUnsupported
			}
			if err != nil {
				yield(storage.Object{}, err)
				return
			}

			for _, o := range page.Contents {
				key, ok := s.key(o.Key)
				if ok && key > after && !yield(storage.Object{Key: key, Size: aws.ToInt64(o.Size), Modified: aws.ToTime(o.LastModified)}, nil) {
					return
				}
			}
		}
	}
}

// ListDir implements [storage.DirLister].
func (s *Store) ListDir(ctx context.Context, dir string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for page, err := range s.pages(ctx, dir, "/") {
			if err != nil {
				yield("", err)
				return
			}

			var names []string
			for _, o := range page.Contents {
				names = append(names, aws.ToString(o.Key))
			}
			for _, p := range page.CommonPrefixes {
				names = append(names, aws.ToString(p.Prefix))
			}

			for _, entry := range bucket.Entries(s.Prefix, names) {
				if entry != dir && !yield(entry, nil) { // skip the placeholder object that web consoles create for a directory
					return
				}
			}
		}
	}
}

// pages yields the pages of a listing in order, and corrects the faulty listings of SeaweedFS. delimiter may be empty.
func (s *Store) pages(ctx context.Context, prefix, delimiter string) iter.Seq2[*s3.ListObjectsV2Output, error] {
	return func(yield func(*s3.ListObjectsV2Output, error) bool) {
		var whole wholeListing
		for page, err := range s.serverPages(ctx, prefix, delimiter, nil) {
			if err == nil && isSeaweedFS(page) {
				whole.add(page.Contents, page.CommonPrefixes)
			} else if !yield(page, err) || err != nil {
				return
			}
		}

		if whole.objects != nil {
			err := s.addCurrentVersions(ctx, &whole, prefix, delimiter)
			yield(whole.page(), err)
		}
	}
}

// serverPages yields the pages of a listing exactly as the server sends them. If after is not nil, the listing starts
// after that name.
func (s *Store) serverPages(ctx context.Context, prefix, delimiter string, after *string) iter.Seq2[*s3.ListObjectsV2Output, error] {
	return func(yield func(*s3.ListObjectsV2Output, error) bool) {
		in := &s3.ListObjectsV2Input{Prefix: new(s.prefixed(prefix)), Delimiter: nilIfZero(delimiter), StartAfter: after}
		for more := true; more; {
			page, err := s.listPage(ctx, in)
			if err == nil {
				more, err = nextPage(in, page)
			}

			failure := storageError(ctx, err)
			if err != nil && !isNoCredentials(err) { // if credentials are missing, no list request was sent, so do not mention it
				failure = fmt.Errorf("list %q: %w", prefix, failure)
			}
			if !yield(page, failure) || err != nil {
				return
			}
		}
	}
}

// nextPage updates the request to fetch the next page, and reports whether there is a next page. The SDK's paginator is
// not used: it treats a truncated listing without a token as complete, and can repeat a page forever.
func nextPage(in *s3.ListObjectsV2Input, page *s3.ListObjectsV2Output) (more bool, err error) {
	if !aws.ToBool(page.IsTruncated) {
		return false, nil
	}

	next := aws.ToString(page.NextContinuationToken)
	if next == "" || next == aws.ToString(in.ContinuationToken) {
		return false, protocol.Foreign("the listing cannot be continued: its next-page marker is missing or repeated")
	}

	in.ContinuationToken = &next
	in.StartAfter = nil
	return true, nil
}

// Leftovers returns the store's incomplete multipart uploads that have been idle since the given time. A killed Put
// leaves such uploads. If the credentials may not list them, Leftovers logs a warning and returns nothing.
func (s *Store) Leftovers(ctx context.Context, before time.Time) ([]storage.Leftover, error) {
	var found []storage.Leftover
	for u, err := range s.uploads(ctx, s.prefixed("")) {
		if errors.Is(err, storage.ErrOptionalRight) {
			s.warnOfRight(err)
			return nil, nil
		}
		if err != nil {
			return nil, fmt.Errorf("list uploads: %w", err)
		}

		key, ok := s.key(u.Key)
		if !ok || !aws.ToTime(u.Initiated).Before(before) {
			continue
		}

		switch since, err := s.lastActivity(ctx, u); {
		case code(err) == codeNoSuchUpload: // the upload was completed or aborted in the meantime
		case code(err) == codeDenied:
			// Without permission to list the parts, it is unknown whether the upload is still active, so skip it.
			s.warnOfRight(missingRightError(rightToListParts))
		case err != nil:
			return nil, fmt.Errorf("list parts of %s: %w", key, storageError(ctx, err))
		case since.Before(before):
			remove := func(ctx context.Context) error {
				err := s.abortUpload(ctx, *u.Key, u.UploadId)
				s.warnOfRight(err)
				return err
			}
			found = append(found, storage.Leftover{Name: key, Since: since, Remove: remove})
		}
	}

	return found, nil
}

// lastActivity returns when a multipart upload last received a part, or its start time if it has no parts.
func (s *Store) lastActivity(ctx context.Context, u types.MultipartUpload) (time.Time, error) {
	last := aws.ToTime(u.Initiated)
	pages := s3.NewListPartsPaginator(s.client, &s3.ListPartsInput{Bucket: &s.Bucket, Key: u.Key, UploadId: u.UploadId},
		func(o *s3.ListPartsPaginatorOptions) { o.StopOnDuplicateToken = true })

	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return last, err
		}

		for _, part := range page.Parts {
			if modified := aws.ToTime(part.LastModified); modified.After(last) {
				last = modified
			}
		}
	}
	return last, nil
}

// uploads yields the multipart uploads whose key in the bucket begins with prefix.
func (s *Store) uploads(ctx context.Context, prefix string) iter.Seq2[types.MultipartUpload, error] {
	return func(yield func(types.MultipartUpload, error) bool) {
		in := &s3.ListMultipartUploadsInput{Bucket: &s.Bucket, Prefix: &prefix}
		for more := true; more; {
			page, err := s.uploadsPage(ctx, *in)
			if code(err) == codeDenied {
				yield(types.MultipartUpload{}, missingRightError(rightToListUploads))
				return
			}
			if err != nil {
				yield(types.MultipartUpload{}, storageError(ctx, err))
				return
			}

			for _, u := range page.Uploads {
				if !yield(u, nil) {
					return
				}
			}

			// Paginate by hand. The SDK's paginator compares only key markers, so it stops early between two uploads of
			// the same key.
			key := aws.ToString(page.NextKeyMarker)
			id := aws.ToString(page.NextUploadIdMarker)
			advances := key != aws.ToString(in.KeyMarker) || id != aws.ToString(in.UploadIdMarker)
			more = aws.ToBool(page.IsTruncated) && advances && key+id != ""
			in.KeyMarker = nilIfZero(key)
			in.UploadIdMarker = nilIfZero(id)
		}
	}
}

// uploadsPage requests one page of multipart uploads.
//
// versitygw 1.8 rejects the UploadIdMarker that it returned with the previous page. uploadsPage then repeats the request
// without that marker, so the listing continues at the next key. This can skip uploads of the previous key, which a later
// prune will find.
func (s *Store) uploadsPage(ctx context.Context, in s3.ListMultipartUploadsInput) (*s3.ListMultipartUploadsOutput, error) {
	page, err := s.client.ListMultipartUploads(ctx, &in)
	if isRefused(err) && in.UploadIdMarker != nil {
		in.UploadIdMarker = nil
		page, err = s.client.ListMultipartUploads(ctx, &in)
	}
	if err != nil {
		return nil, err
	}
	return page, s.checkBucket(page.Bucket)
}

func (s *Store) abortUpload(ctx context.Context, name string, id *string) error {
	_, err := s.client.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{Bucket: &s.Bucket, Key: &name, UploadId: id})
	if code(err) == codeNoSuchUpload {
		return nil
	}
	if code(err) == codeDenied {
		return missingRightError(rightToAbort)
	}
	if err != nil {
		return fmt.Errorf("abort the upload of %s: %w", name, storageError(ctx, err))
	}
	return nil
}
