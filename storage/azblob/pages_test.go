package azblob_test

import (
	"iter"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/azblob/azblobtest"
)

// Each listing is complete with pages of one and of two entries.
func smallPages(t *testing.T, server *azblobtest.Server) {
	proxy, through := server.NewProxy(t)
	setenv(t, "AZURE_STORAGE_SAS_TOKEN="+azblobtest.SAS(t, "rcwdl", time.Now().Add(time.Hour))) // It does not sign the size of a page.
	s, keys := open(t, through.URL(newPrefix())), []string{"a/1", "a/2", "a/3", "b", "c/1", "d"}
	for _, key := range keys {
		if err := s.Put(t.Context(), key, strings.NewReader(key)); err != nil {
			t.Fatal(err)
		}
	}

	for _, size := range []string{"1", "2"} {
		proxy.Imitate(func(r *http.Request) (int, string) {
			query := r.URL.Query()
			query.Set("maxresults", size)
			r.URL.RawQuery = query.Encode()
			return 0, ""
		}, nil)

		lists(t, s.List(t.Context(), ""), func(o storage.Object) string { return o.Key }, keys...)
		lists(t, storage.ListDir(t.Context(), s, ""), strings.Clone, "a/", "b", "c/", "d")
		lists(t, s.(storage.Versioner).Versions(t.Context(), "", ""), func(v []storage.Version) string { return v[0].Key }, keys...)
		lists(t, s.(storage.Versioner).VersionDirs(t.Context(), ""), strings.Clone, "a/", "c/")
	}
}

func lists[T any](t *testing.T, listing iter.Seq2[T, error], name func(T) string, want ...string) {
	t.Helper()
	var got []string
	for entry, err := range listing {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, name(entry))
	}
	if !slices.Equal(got, want) {
		t.Errorf("listed %q, want %q", got, want)
	}
}
