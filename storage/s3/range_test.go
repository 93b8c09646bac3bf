package s3_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage"
)

// A part of an object has exactly the requested bytes, whatever the server makes of the request.
func TestAnswersToARange(t *testing.T) {
	content := random(1, 1000)
	for _, c := range []struct {
		name     string
		status   int
		from, to int // of the bytes that are sent
		says     string
		ok       bool
	}{
		{"the part", http.StatusPartialContent, 100, 200, "bytes 100-199/1000", true},
		{"more than the part", http.StatusPartialContent, 100, 1000, "bytes 100-999/1000", true},
		{"the whole object", http.StatusOK, 0, 1000, "", false},
		{"the whole object as a part", http.StatusPartialContent, 0, 1000, "bytes 0-999/1000", false},
		{"another part", http.StatusPartialContent, 101, 201, "bytes 101-200/1000", false},
		{"a part without its place", http.StatusPartialContent, 100, 200, "", false},
		{"less than the part", http.StatusPartialContent, 100, 199, "bytes 100-198/1000", false},
	} {
		store := answering(t, func(w http.ResponseWriter, _ *http.Request) {
			if c.says != "" {
				w.Header().Set("Content-Range", c.says)
			}
			w.Header().Set("ETag", `"1"`)
			w.Header().Set("Content-Length", fmt.Sprint(c.to-c.from))
			w.WriteHeader(c.status)
			_, _ = w.Write(content[c.from:c.to])
		})
		part := make([]byte, 100)
		err := store.(storage.Ranger).ReadRange(t.Context(), "object", part, 100)
		expect.Equal(t, fmt.Sprintf("%s: succeeds (%v)", c.name, err), err == nil, c.ok)
		if c.ok {
			expect.Equal(t, c.name+": content", part, content[100:200])
		}
	}
}
