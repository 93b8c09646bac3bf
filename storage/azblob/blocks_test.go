package azblob_test

import (
	"bytes"
	"encoding/xml"
	"io"
	"net/http"
	"strconv"
	"sync"
	"testing"
)

// blockServer stores one blob that is uploaded in blocks.
type blockServer struct {
	mu     sync.Mutex
	staged map[string][]byte
	blob   []byte
	commit http.Header // of the request that has created the blob
}

func (s *blockServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()

	var list struct{ Latest []string }
	switch query := r.URL.Query(); {
	case err != nil:
		w.WriteHeader(http.StatusBadRequest)
	case query.Get("comp") == "block":
		s.staged[query.Get("blockid")] = body
		w.WriteHeader(http.StatusCreated)
	case query.Get("comp") == "blocklist" && xml.Unmarshal(body, &list) == nil:
		for _, id := range list.Latest {
			s.blob = append(s.blob, s.staged[id]...)
		}
		s.commit = r.Header
		w.WriteHeader(http.StatusCreated)
	case s.commit == nil:
		w.Header().Set("X-Ms-Error-Code", "BlobNotFound")
		w.WriteHeader(http.StatusNotFound)
	default:
		w.Header().Set("Etag", `"1"`)
		w.Header().Set("Content-Length", strconv.Itoa(len(s.blob)))
		w.Header().Set("Content-Md5", s.commit.Get("X-Ms-Blob-Content-Md5"))
		w.Header().Set("X-Ms-Meta-Etcdha_upload", s.commit.Get("X-Ms-Meta-Etcdha_upload"))
	}
}

// Blocks are sent at the same time, from buffers that are used again. The blob has their bytes in order. This test
// needs no Azurite, so it also runs under the race detector.
func TestBlocksAreCommittedInOrder(t *testing.T) {
	server := &blockServer{staged: make(map[string][]byte)}
	want := bytes.Repeat(content, 6)
	put(t, serving(t, server.ServeHTTP), want)
	server.mu.Lock()
	defer server.mu.Unlock()
	if len(server.staged) != 7 || !bytes.Equal(server.blob, want) {
		t.Errorf("the blob has %d bytes from %d blocks; want the %d bytes that were put, from 7 blocks",
			len(server.blob), len(server.staged), len(want))
	}
}
