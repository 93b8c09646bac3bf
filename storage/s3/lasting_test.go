package s3_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// lasting is a reader of an object that other objects depend on.
type lasting struct{ io.Reader }

func (lasting) Lasting() {}

// The server created the object, its response is lost, and the context is done. A lasting object stays, because others
// may have seen it. Any other object is removed.
func TestLastingObjectIsKeptAfterAnUncertainPut(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	for _, lasts := range []bool{true, false} {
		t.Run(fmt.Sprintf("lasting=%t", lasts), func(t *testing.T) {
			t.Parallel()
			proxy, prefix := server.NewProxy(t), newPrefix()
			store := open(t, proxy.URL(bucket, prefix))
			ctx, cancel := context.WithCancel(proxy.Impatient(t.Context()))
			proxy.Plan(s3test.Fault{Kind: s3test.StallAnswer, Match: create.match, Then: cancel})
			var object io.Reader = strings.NewReader("record")
			if lasts {
				object = lasting{object}
			}
			if err := store.Put(ctx, "object", object); err == nil {
				t.Error("put without a confirmation succeeded, want an error")
			}
			_, err := open(t, server.URL(bucket, prefix)).Open(t.Context(), "object")
			if there := err == nil; there != lasts {
				t.Errorf("object exists: %t (%v)", there, err)
			}
		})
	}
}

type appended struct{ io.Reader }

func (appended) Appended() {}

// An entry of a log stays if its check fails. It is never replaced, whether or not the server has conditional writes.
func TestFailedPutNeverDeletesAnAppendedObject(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	server := startServer(t)
	for _, dialect := range s3test.Dialects {
		proxy := server.NewProxy(t)
		proxy.Speak(dialect)
		store := open(t, proxy.URL(bucket, newPrefix()))
		put := func(key string) error { return store.Put(t.Context(), key, appended{strings.NewReader("entry")}) }
		proxy.Plan(s3test.Fault{Kind: s3test.SlowDown, Times: -1, Match: s3test.Matching(http.MethodHead, "")})
		unchecked := put("1")
		proxy.Plan()
		if unchecked == nil {
			t.Errorf("%s: got no error while HEAD fails, want one", dialect.Name)
		}
		if err := put("2"); err != nil {
			t.Errorf("%s: put a new key: got %v, want no error", dialect.Name, err)
		}
		if err := put("1"); !errors.Is(err, storage.ErrExist) {
			t.Errorf("%s: put the first key again: got %v, want %v", dialect.Name, err, storage.ErrExist)
		}
	}
}
