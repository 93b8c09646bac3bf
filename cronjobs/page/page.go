// Package page renders the state of the clusters as a web page. The page works without scripts, and loads nothing from
// other servers.
//
// The page contains no secrets, and all text on it is escaped. It works under a content security policy that allows
// only the page's own files and forbids inline code.
package page

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"html/template"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/status"
)

//go:embed assets templates
var files embed.FS

//go:embed assets/unknown.svg
var unknownIcon []byte

var templates = template.Must(template.New("").Funcs(template.FuncMap{"size": size, "date": status.Date}).
	ParseFS(files, "templates/*.html"))

// content is the data that the templates render.
type content struct {
	Title    string
	Level    status.Level
	AsOf     moment // see [asOf]
	Fleet    *status.Fleet
	Query    string
	Several  bool      // more than one cluster is configured, so an overview page exists
	Overview *overview // nil on other pages
	Cluster  *cluster  // nil on other pages
}

// Handler serves the page and its assets below /. It calls fleet for each request.
func Handler(fleet func() status.Fleet) http.Handler {
	mux := http.NewServeMux()

	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		f := fleet()
		if len(f.Clusters) == 1 {
			render(w, r, http.StatusOK, clusterPage(&f, &f.Clusters[0], r.FormValue("range")))
			return
		}
		render(w, r, http.StatusOK, overviewPage(&f, r.FormValue("q")))
	})

	mux.HandleFunc("GET /cluster/{name}", func(w http.ResponseWriter, r *http.Request) {
		f := fleet()
		i := slices.IndexFunc(f.Clusters, func(c status.Cluster) bool { return c.Name == r.PathValue("name") })
		if i < 0 {
			render(w, r, http.StatusNotFound, missingPage(&f))
			return
		}
		render(w, r, http.StatusOK, clusterPage(&f, &f.Clusters[i], r.FormValue("range")))
	})

	mux.HandleFunc("GET /", func(w http.ResponseWriter, r *http.Request) {
		f := fleet()
		render(w, r, http.StatusNotFound, missingPage(&f))
	})

	serveAssets(mux)
	return mux
}

// Faults returns the errors of the newest configuration.
func (v *content) Faults() []string { return strings.Split(v.Fleet.Config.Err, "\n") }

// Icon returns the name of the tab's icon.
func (v *content) Icon() string {
	if v.Cluster == nil && v.Overview == nil {
		return "unknown"
	}
	return v.Level.String()
}

// UnknownIcon returns a URL that contains the icon for an unknown state. The script needs that icon when the daemon cannot serve it.
func (*content) UnknownIcon() string {
	return "data:image/svg+xml;base64," + base64.StdEncoding.EncodeToString(unknownIcon)
}

// newContent returns the common parts of a page that shows the given clusters.
func newContent(f *status.Fleet, shown ...status.Cluster) *content {
	return &content{Fleet: f, AsOf: asOf(f.Now, shown...), Several: len(f.Clusters) > 1}
}

func missingPage(f *status.Fleet) *content {
	v := newContent(f)
	v.Title = "Not found"
	return v
}

// bidiEscaper escapes the Unicode characters that change the text direction, as the logs do. Names and errors are
// untrusted input, and could otherwise reorder the surrounding text.
var bidiEscaper = strings.NewReplacer("\u061c", `\u061c`, "\u200e", `\u200e`, "\u200f", `\u200f`,
	"\u202a", `\u202a`, "\u202b", `\u202b`, "\u202c", `\u202c`, "\u202d", `\u202d`, "\u202e", `\u202e`,
	"\u2066", `\u2066`, "\u2067", `\u2067`, "\u2068", `\u2068`, "\u2069", `\u2069`)

// render writes a page, compressed if the client accepts gzip. Compression helps because an overview of hundreds of
// clusters is very repetitive.
func render(w http.ResponseWriter, r *http.Request, code int, v *content) {
	var filled bytes.Buffer
	if err := templates.ExecuteTemplate(&filled, "page.html", v); err != nil {
		http.Error(w, "the page cannot be shown: "+err.Error(), http.StatusInternalServerError)
		return
	}
	page := bidiEscaper.Replace(filled.String())

	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Cache-Control", "no-store")
	h.Add("Vary", "Accept-Encoding")

	if !strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		w.WriteHeader(code)
		_, _ = io.WriteString(w, page) // an error means that the client has left
		return
	}

	h.Set("Content-Encoding", "gzip")
	w.WriteHeader(code)
	z := gzip.NewWriter(w)
	_, _ = io.WriteString(z, page)
	_ = z.Close()
}

// serveAssets adds a route at the root for each file in the assets directory. Browsers must revalidate the files on
// every request, so that they never use an old style sheet after an upgrade of etcdha.
func serveAssets(mux *http.ServeMux) {
	entries, err := fs.ReadDir(files, "assets")
	if err != nil {
		panic(err) // impossible: the files are embedded
	}

	for _, e := range entries {
		content, err := files.ReadFile("assets/" + e.Name())
		if err != nil {
			panic(err)
		}

		sum := sha256.Sum256(content)
		tag := `"` + hex.EncodeToString(sum[:8]) + `"`
		mux.HandleFunc("GET /"+e.Name(), func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("ETag", tag)
			w.Header().Set("Cache-Control", "no-cache")
			http.ServeContent(w, r, e.Name(), time.Time{}, bytes.NewReader(content))
		})
	}
}

// overview is the page that lists all clusters.
type overview struct {
	Total  int
	Counts []levelCount
	Rows   []summary // the worst first
}

type levelCount struct {
	Level status.Level
	N     int
}

func overviewPage(f *status.Fleet, query string) *content {
	v := newContent(f, f.Clusters...)
	o := &overview{Total: len(f.Clusters)}

	counts := map[status.Level]int{}
	for i := range f.Clusters {
		s := summarize(&f.Clusters[i], f.Now)
		counts[s.Verdict.Level]++
		v.Level = max(v.Level, s.Verdict.Level)
		if strings.Contains(strings.ToLower(s.Name), strings.ToLower(query)) {
			o.Rows = append(o.Rows, s)
		}
	}
	slices.SortStableFunc(o.Rows, func(a, b summary) int { return cmp.Compare(b.Verdict.Level, a.Verdict.Level) })

	for _, l := range []status.Level{status.Danger, status.Warning, status.Safe} {
		o.Counts = append(o.Counts, levelCount{l, counts[l]})
	}

	v.Overview = o
	v.Query = query
	v.Title = fmt.Sprintf("%d in danger, %d with warnings, %d safe", counts[status.Danger], counts[status.Warning], counts[status.Safe])
	return v
}
