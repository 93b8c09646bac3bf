package s3_test

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// If a server lets one writer replace the object of another, the writer that fails does not delete
// the other's object.
func TestFailedPutKeepsAnotherWritersObject(t *testing.T) {
	server := startServer(t)
	for _, p := range puts {
		t.Run(p.name, func(t *testing.T) {
			proxy := server.NewProxy(t)
			proxy.Speak(s3test.Dialect{Hear: func(r *http.Request) (int, string) {
				if r.Method == http.MethodPut || r.Method == http.MethodPost {
					r.Header.Del("If-None-Match")
				}
				return 0, ""
			}})
			prefix := newPrefix()
			winner := open(t, server.URL(bucket, prefix))
			other := random(2, 1000)
			loser := open(t, proxy.URL(bucket, prefix))
			replaced := false
			proxy.Plan(s3test.Fault{Kind: s3test.None, Match: func(r *http.Request) bool {
				if confirm.match(r) && !replaced { // the loser takes its put for successful and confirms it
					replaced = true
					if err := winner.Delete(context.Background(), "object"); err != nil {
						t.Error(err)
					}
					if err := winner.Put(context.Background(), "object", bytes.NewReader(other)); err != nil {
						t.Error(err)
					}
				}
				return false
			}})
			if err := loser.Put(t.Context(), "object", bytes.NewReader(random(1, p.size))); !errors.Is(err, storage.ErrExist) {
				t.Errorf("put: %v; want %v", err, storage.ErrExist)
			}
			holds(t, winner, "object", other)
		})
	}
}
