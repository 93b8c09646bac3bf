package azblob_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdha/etcdha/storage"
)

// serving returns a store whose requests, with the SAS hunter2, go to a handler.
func serving(t *testing.T, handler http.HandlerFunc) storage.Store {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	setenv(t, "AZURE_STORAGE_SAS_TOKEN=sv=1&sig=hunter2")
	return open(t, "azblob://backups?retries=2&endpoint="+server.URL)
}

func answer(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// Nothing but Azure counts as a store, least of all as an empty one. No error has the SAS.
func TestResponsesThatAreNotFromAzure(t *testing.T) {
	for want, handler := range map[string]http.HandlerFunc{
		"it is a web page":    answer(http.StatusOK, "<html>Please log in</html>"),
		"an Azure error code": answer(http.StatusNotFound, "not found"),
		"it is not a listing": answer(http.StatusOK, `<EnumerationResults ContainerName="others"><Blobs/></EnumerationResults>`),
		"304 Not Modified":    answer(http.StatusNotModified, ""),
		"it redirects to /login;": func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "/login?"+r.URL.RawQuery, http.StatusFound)
		},
		"Refused: /backups (HTTP status 403)": func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("X-Ms-Error-Code", "Refused")
			answer(http.StatusForbidden, "<Error><Message>/backups?sig="+r.FormValue("sig")+"</Message></Error>")(w, r)
		},
		"response is too long": func(w http.ResponseWriter, r *http.Request) {
			for err := error(nil); err == nil && r.Method != http.MethodHead; {
				_, err = w.Write(content)
			}
		},
		"EOF": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		t.Run(want, func(t *testing.T) {
			s := serving(t, handler)
			_, err := list(t, s)
			fails(t, err, storage.ErrUnavailable, want)
			_, err = read(t.Context(), s)
			fails(t, err, storage.ErrUnavailable, "")
			fails(t, s.Put(t.Context(), "object", strings.NewReader("content")), storage.ErrUnavailable, "")
			fails(t, s.Delete(t.Context(), "object"), storage.ErrUnavailable, "")
		})
	}
}

// The setting timeout ends a request to a server that does not respond.
func TestSilentServer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Second) // less than the default of the setting
	defer cancel()
	_, err := read(ctx, open(t, "azblob://backups?retries=1&timeout=1s&endpoint="+server.URL+"/account"))
	fails(t, err, storage.ErrUnavailable, "i/o timeout")
}

// A listing goes on after an empty page and after the error page of a proxy, omits directories, and does not go round.
func TestPagesOfAListing(t *testing.T) {
	const page = `<EnumerationResults ContainerName="backups"><Blobs>%s</Blobs><NextMarker>%s</NextMarker></EnumerationResults>`
	const blobs = `<Blob><Name>a</Name><Properties><ResourceType>directory</ResourceType></Properties></Blob>` +
		`<Blob><Name>a/b</Name><Properties><ResourceType>file</ResourceType></Properties></Blob><Blob><Name>a/not ours</Name></Blob>`
	var requests atomic.Int32

	keys, err := list(t, serving(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case requests.Add(1) == 1:
			answer(http.StatusBadGateway, "<html>Bad Gateway</html>")(w, r)
		case r.FormValue("marker") == "":
			_, _ = fmt.Fprintf(w, page, "", "second")
		case r.FormValue("marker") == "second":
			_, _ = fmt.Fprintf(w, page, blobs, "third")
		default:
			_, _ = fmt.Fprintf(w, page, "", "third")
		}
	}))

	if !slices.Equal(keys, []string{"a/b"}) {
		t.Errorf("listed: %q", keys)
	}
	fails(t, err, storage.ErrUnavailable, "cannot be continued")
}
