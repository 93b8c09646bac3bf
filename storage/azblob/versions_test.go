package azblob_test

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/hidden"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/azblob"
)

// versioned imitates a container with version-level immutability, which Azurite lacks. The first version of each blob is locked.
type versioned struct {
	sync.Mutex
	contents map[string][]string // by name, oldest first
	deleted  map[string]bool
}

func (v *versioned) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	v.Lock()
	defer v.Unlock()

	name := strings.TrimPrefix(r.URL.Path, "/account/backups/")
	id, _ := strconv.Atoi(r.FormValue("versionid"))
	switch {
	case r.FormValue("comp") == "list":
		v.list(w, r)
	case r.Method == http.MethodPut:
		v.contents[name] = append(v.contents[name], "")
		w.WriteHeader(http.StatusCreated)
	case r.Method == http.MethodDelete && len(v.contents[name]) == 1:
		w.Header().Set("X-Ms-Error-Code", "BlobImmutableDueToPolicy")
		w.WriteHeader(http.StatusConflict)
	case r.Method == http.MethodDelete:
		v.deleted[name] = true
		w.WriteHeader(http.StatusAccepted)
	default:
		w.Header().Set("ETag", `"1"`)
		_, _ = fmt.Fprint(w, v.contents[name][cmp.Or(id, len(v.contents[name]))-1])
	}
}

func (v *versioned) list(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/xml")
	_, _ = fmt.Fprint(w, `<?xml version="1.0"?><EnumerationResults ContainerName="backups"><Blobs>`)
	defer func() { _, _ = fmt.Fprint(w, `</Blobs></EnumerationResults>`) }()

	if !strings.Contains(r.FormValue("include"), "versions") {
		return
	}
	if r.FormValue("delimiter") != "" {
		_, _ = fmt.Fprint(w, "<BlobPrefix><Name>c/1-0000000a/</Name></BlobPrefix>")
		return
	}

	for _, name := range slices.Sorted(maps.Keys(v.contents)) {
		for i := range v.contents[name] {
			_, _ = fmt.Fprintf(w,
				`<Blob><Name>%s</Name><VersionId>%d</VersionId><IsCurrentVersion>%t</IsCurrentVersion><Properties><Etag>%[2]d</Etag>
<Last-Modified>Sun, 27 Dec 2026 0%[2]d:00:00 GMT</Last-Modified>`, name, i+1, i+1 == len(v.contents[name]) && !v.deleted[name])
			if i == 0 {
				_, _ = fmt.Fprint(w, "<ImmutabilityPolicyUntilDate>Tue, 26 Jan 2027 01:00:00 GMT</ImmutabilityPolicyUntilDate>")
			}
			_, _ = fmt.Fprint(w, "</Properties></Blob>")
		}
	}
}

// openImitation gives the endpoint with its container, as the portal shows it.
func openImitation(t *testing.T, handler http.Handler, sas string) storage.Store {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	s, err := azblob.Open("azblob://backups?lock-mode=Locked&lock-for=30d",
		map[string]string{"connectionString": "BlobEndpoint=" + server.URL + "/account/backups;SharedAccessSignature=sig=hunter2&" + sas})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestHiddenVersions(t *testing.T) {
	const db, manifest = "c/1-0000000a/snapshots/b/db", "c/1-0000000a/snapshots/b/manifest.json"
	container := &versioned{contents: map[string][]string{db: {"data", "pay"}, manifest: {"{}"}}, deleted: map[string]bool{}}
	s, view := openImitation(t, container, ""), &hidden.View{Now: time.Now}
	if err := storage.DeleteAll(t.Context(), s, []string{manifest}); err != nil {
		t.Fatal(err)
	}

	if err := view.Find(t.Context(), s.(storage.Versioner), "c"); err != nil {
		t.Fatal(err)
	}
	if got := hidden.Describe(view.Backups()); got != "1 locked backup was overwritten at 2026-12-27T02:00:00Z" {
		t.Error(got)
	}

	keys, err := list(t, view.Show(s))
	r, openErr := view.Show(s).Open(t.Context(), db)
	if err := cmp.Or(err, openErr); err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if content, err := io.ReadAll(r); string(content) != "data" || !slices.Equal(keys, []string{db, manifest}) {
		t.Errorf("read %q, %v; listed %q", content, err, keys)
	}
}

func TestRefusalsNameTheirCause(t *testing.T) {
	refuse := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Ms-Error-Code", "AuthenticationFailed")
		w.WriteHeader(http.StatusForbidden)
		_, _ = fmt.Fprint(w, `<?xml version="1.0"?><Error><Message>Refused.</Message><AuthenticationErrorDetail>The `+
			`MAC 'hunter2' differs.</AuthenticationErrorDetail></Error>`)
	})
	for sas, want := range map[string]string{
		"se=2020-01-02":        "the SAS has expired at 2020-01-02T00:00:00Z",
		"se=2999-01-02T03:04Z": "Refused. (The MAC '…' differs.)",
	} {
		s := openImitation(t, refuse, sas)
		_, err := list(t, s)
		fails(t, err, storage.ErrUnavailable, want)
		if s.(storage.Expirer).Expires().Day() != 2 {
			t.Errorf("%s has no end", sas)
		}
	}
}

func TestDeleteRemovesSnapshotsAndRealDirectories(t *testing.T) {
	deletes := make(chan string, 10)
	s := openImitation(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"1"`)
		w.Header().Set("X-Ms-Resource-Type", "file")
		w.Header().Set("Content-Length", "0")
		switch name := path.Base(r.URL.Path); {
		case r.Method == http.MethodHead:
		case name == "used":
			w.WriteHeader(http.StatusConflict)
		default:
			deletes <- name + ":" + r.Header.Get("X-Ms-Delete-Snapshots")
			w.WriteHeader(http.StatusAccepted)
		}
	}), "")

	expect.NoError(t, s.Delete(t.Context(), "top/used/dir/blob"))
	if len(deletes) != 2 {
		t.Fatalf("got %d deletions, want 2", len(deletes))
	}
	expect.Equal(t, "first deletion", <-deletes, "blob:include")
	expect.Equal(t, "second deletion", <-deletes, "dir:")
}
