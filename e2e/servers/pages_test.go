package servers

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/s3"
)

// withPages opens a store with pages of one entry, of two, and of the usual size.
func (s server) withPages(t *testing.T, bucket, prefix string, test func(t *testing.T, store *s3.Store, size int)) {
	for _, size := range []int{1000, 2, 1} {
		t.Run(fmt.Sprint(bucket, " ", size), func(t *testing.T) {
			proxy := s.NewProxy(t)
			proxy.LimitPages(size)
			test(t, open(t, proxy.URL(bucket, prefix)), size)
		})
	}
}

func (s server) put(t *testing.T, bucket, key, content string) {
	t.Helper()
	_, err := s.Client().PutObject(t.Context(), &sdk.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader(content)})
	expect.NoError(t, err)
}

func (s server) delete(t *testing.T, bucket, key string) {
	t.Helper()
	_, err := s.Client().DeleteObject(t.Context(), &sdk.DeleteObjectInput{Bucket: &bucket, Key: &key})
	expect.NoError(t, err)
}

func collect[T any](t *testing.T, listing iter.Seq2[T, error], format func(T) string) (all []string) {
	t.Helper()
	for entry, err := range listing {
		expect.NoError(t, err)
		all = append(all, format(entry))
	}
	return all
}

func expectKeys(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s:\n got %q\nwant %q", what, got, want)
	}
}

func (s server) pagesOfObjects(t *testing.T) {
	keys := []string{"a/1", "a/2/x", "a/2/y", "a/3", "b", "c/1", "d/1", "d/2", "e"}
	for _, bucket := range []string{plain, locked} {
		for _, key := range keys {
			s.put(t, bucket, "objects/"+key, key)
		}
		for _, key := range []string{"a/0", "b1", "b2", "b3", "b4", "b5"} {
			key = "objects/" + key
			s.put(t, bucket, key, "deleted")
			s.delete(t, bucket, key)
		}
		s.withPages(t, bucket, "objects", func(t *testing.T, store *s3.Store, _ int) {
			expectKeys(t, "List", collect(t, store.List(t.Context(), ""), func(o storage.Object) string { return o.Key }), keys...)
			expectKeys(t, "Browse", collect(t, store.Browse(t.Context()), func(f storage.File) string { return f.Key }), keys...)
			expectKeys(t, "ListDir", collect(t, store.ListDir(t.Context(), ""), strings.Clone), "a/", "b", "c/", "d/", "e")
			expectKeys(t, "ListDir of a/", collect(t, store.ListDir(t.Context(), "a/"), strings.Clone), "a/1", "a/2/", "a/3")
			for _, after := range []string{"a/2/x", "a/2", "a/20", "b", "b3", "e"} {
				var got []string
				want := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return key <= after })
				for o, err := range store.ListAfter(t.Context(), "", after) {
					if s.name == "SeaweedFS" && errors.Is(err, errors.ErrUnsupported) {
						return
					}
					expect.NoError(t, err)
					got = append(got, o.Key)
				}
				expectKeys(t, "ListAfter "+after, got, want...)
			}
		})
	}
}

// describe returns the key, and the size and state of each version.
func describe(versions []storage.Version) string {
	text := versions[0].Key
	for _, v := range versions {
		text += fmt.Sprint(" ", v.Size)
	}
	if !versions[len(versions)-1].Current {
		text += " deleted"
	}
	return text
}

func hiddenAt(versions []storage.Version) string { return versions[0].Hidden.String() }

func (s server) pagesOfVersions(t *testing.T) {
	for key, versions := range map[string]int{"a/1": 1, "a/2": 3, "a/3": 1, "b/1": 1, "b/2": 2, "c/1": 1, "d/1": 1} {
		for i := range versions {
			s.put(t, locked, "versions/"+key, strings.Repeat("x", i+1))
		}
	}
	for _, key := range []string{"a/3", "b/1", "b/2", "d/1"} {
		s.delete(t, locked, "versions/"+key)
	}

	want := []string{"a/1 1", "a/2 1 2 3", "a/3 1 deleted", "b/1 1 deleted", "b/2 1 2 deleted", "c/1 1", "d/1 1 deleted"}
	times := collect(t, open(t, s.URL(locked, "versions")).Versions(t.Context(), "", ""), hiddenAt)

	s.withPages(t, locked, "versions", func(t *testing.T, store *s3.Store, size int) {
		if s.badMarkers && size == 1 {
			var last error
			for _, last = range store.Versions(t.Context(), "", "") {
			}
			if !errors.Is(last, storage.ErrUnavailable) {
				t.Errorf("a listing that never advances ends with %v", last)
			}
			return
		}
		expectKeys(t, "Versions", collect(t, store.Versions(t.Context(), "", ""), describe), want...)
		expectKeys(t, "hidden at", collect(t, store.Versions(t.Context(), "", ""), hiddenAt), times...)
		later := collect(t, store.Versions(t.Context(), "a/", "a/1"), describe)
		expectKeys(t, "Versions after a/1", slices.DeleteFunc(later, func(v string) bool { return v == want[0] }), want[1:3]...)
		expectKeys(t, "VersionDirs", collect(t, store.VersionDirs(t.Context(), ""), strings.Clone), "a/", "b/", "c/", "d/")
	})
}

func (s server) pagesOfUploads(t *testing.T) {
	const bucket = "uploads" // MinIO does not list the uploads below a prefix.
	s.MakeBucket(t, bucket)
	client, keys := s.Client(), []string{"a/1", "a/2", "a/2", "b", "c"}

	for _, key := range keys {
		upload, err := client.CreateMultipartUpload(t.Context(), &sdk.CreateMultipartUploadInput{Bucket: new(bucket), Key: &key})
		expect.NoError(t, err)
		for i := range int32(3) {
			_, err := client.UploadPart(t.Context(), &sdk.UploadPartInput{
				Bucket: new(bucket), Key: &key, UploadId: upload.UploadId, PartNumber: new(i + 1), Body: strings.NewReader("part"),
			})
			expect.NoError(t, err)
		}
	}

	s.withPages(t, bucket, "", func(t *testing.T, store *s3.Store, _ int) {
		leftovers, err := store.Leftovers(t.Context(), time.Now().Add(time.Hour))
		expect.NoError(t, err)
		var names []string
		for _, l := range leftovers {
			if time.Since(l.Since) > time.Hour {
				t.Errorf("%s is dated %v", l.Name, l.Since)
			}
			names = append(names, l.Name)
		}
		slices.Sort(names)
		want := keys
		if s.badMarkers {
			names, want = slices.Compact(names), slices.Compact(slices.Clone(keys))
		}
		expectKeys(t, "Leftovers", names, want...)
	})
}

// In a change log, the name of a segment begins that of a merged object, and most keys are deleted.
func (s server) pagesOfALog(t *testing.T) {
	all := []string{"01", "01-03", "01-06", "02", "03", "04", "04-06", "05", "06", "07", "07-08", "08", "09"}
	current := []string{"01-06", "07-08", "09"}
	for _, key := range all {
		s.put(t, locked, "log/"+key, key)
		if !slices.Contains(current, key) {
			s.delete(t, locked, "log/"+key)
		}
	}
	s.withPages(t, locked, "log", func(t *testing.T, store *s3.Store, size int) {
		expectKeys(t, "List", collect(t, store.List(t.Context(), ""), func(o storage.Object) string { return o.Key }), current...)
		if s.badMarkers && size == 1 {
			return // See pagesOfVersions.
		}
		// At the end of a page, SeaweedFS can omit the first segment of a merged object. No reader needs that segment.
		isFirst := func(key string) bool { return slices.Contains([]string{"01", "04", "07"}, key) }
		listed := collect(t, store.Versions(t.Context(), "", ""), func(v []storage.Version) string { return v[0].Key })
		expectKeys(t, "Versions", slices.DeleteFunc(listed, isFirst), slices.DeleteFunc(slices.Clone(all), isFirst)...)
	})
}
