package s3

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// isSeaweedFS reports whether a page comes from SeaweedFS, whose listings must be corrected with a [wholeListing]. It
// checks the Server header, because the page's content does not reveal the bugs.
func isSeaweedFS(page *s3.ListObjectsV2Output) bool {
	response, ok := awsmiddleware.GetRawResponse(page.ResultMetadata).(*smithyhttp.Response)
	return ok && strings.HasPrefix(response.Header.Get("Server"), "SeaweedFS")
}

// wholeListing collects all pages of a listing to work around two bugs in SeaweedFS 4.18:
//   - The server sorts a/b before a-b.
//   - In a versioned bucket, deleted keys count toward the page size. The server then omits
//     the rest of the directory without marking the page as truncated.
type wholeListing struct {
	objects map[string]types.Object
	dirs    map[string]types.CommonPrefix
}

func (l *wholeListing) add(objects []types.Object, dirs []types.CommonPrefix) {
	if l.objects == nil {
		l.objects = make(map[string]types.Object)
		l.dirs = make(map[string]types.CommonPrefix)
	}

	for _, o := range objects {
		l.objects[aws.ToString(o.Key)] = o
	}
	for _, dir := range dirs {
		l.dirs[aws.ToString(dir.Prefix)] = dir
	}
}

// page returns all entries as one sorted page.
func (l *wholeListing) page() *s3.ListObjectsV2Output {
	return &s3.ListObjectsV2Output{Contents: sortedByKey(l.objects), CommonPrefixes: sortedByKey(l.dirs)}
}

func sortedByKey[T any](entries map[string]T) (sorted []T) {
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		sorted = append(sorted, entries[key])
	}
	return sorted
}

// addCurrentVersions adds the objects that SeaweedFS omitted from a listing, by listing object versions. It does
// nothing if the bucket is known to be unversioned.
func (s *Store) addCurrentVersions(ctx context.Context, l *wholeListing, prefix, delimiter string) error {
	versioning, err := s.client.GetBucketVersioning(ctx, &s3.GetBucketVersioningInput{Bucket: &s.Bucket})
	if err == nil && versioning.Status == "" {
		return nil
	}

	for page, err := range s.versionPages(ctx, &s3.ListObjectVersionsInput{Prefix: new(s.prefixed(prefix)), Delimiter: nilIfZero(delimiter)}) {
		if err != nil {
			return fmt.Errorf("list %q: %w", prefix, err)
		}

		var current []types.Object
		for _, v := range page.Versions {
			if aws.ToBool(v.IsLatest) {
				current = append(current, types.Object{Key: v.Key, Size: v.Size, LastModified: v.LastModified})
			}
		}
		l.add(current, page.CommonPrefixes)
	}
	return nil
}
