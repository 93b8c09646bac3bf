package azblob_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/faultproxy"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/azblob"
	"github.com/etcdha/etcdha/storage/azblob/azblobtest"
)

// step is a request of a Put: the nth one with a method and an operation.
type step struct {
	name, method, comp string
	nth                int
}

func (s step) fault(kind faultproxy.Kind, times int) faultproxy.Fault {
	return faultproxy.Fault{Kind: kind, Nth: s.nth, Times: times, Match: func(r *http.Request) bool {
		return r.Method == s.method && r.URL.Query().Get("comp") == s.comp
	}}
}

var (
	look    = step{"look whether it exists", http.MethodHead, "", 1}
	create  = step{"Put Blob", http.MethodPut, "", 1}
	first   = step{"first Put Block", http.MethodPut, "block", 1}
	second  = step{"second Put Block", http.MethodPut, "block", 2}
	commit  = step{"Put Block List", http.MethodPut, "blocklist", 1}
	confirm = step{"confirm", http.MethodHead, "", 2}
	get     = step{"Get Blob", http.MethodGet, "", 1}
)

// way is a way to create a blob, with its requests.
type way struct {
	name    string
	content []byte
	steps   []step
}

// puts returns the two ways, for a size of blocks.
func puts(block int) []way {
	return []way{
		{"small", content[:1000], []step{look, create, confirm}},
		{"in blocks", content[:block+1000], []step{look, first, second, commit, confirm}},
	}
}

// smallBlock saves Azurite most of its work in the many cases of faults.
const smallBlock = 64 << 10

func openSmall(t testing.TB, url string) storage.Store {
	t.Helper()
	return azblob.WithBlock(open(t, url), smallBlock)
}

func faults(t *testing.T, server *azblobtest.Server) {
	for _, p := range puts(smallBlock) {
		proxy, through := server.NewProxy(t)
		put(t, openSmall(t, through.URL(newPrefix())), p.content)
		if requests := proxy.Requests(); len(requests) != len(p.steps) {
			t.Errorf("%s: the requests are %q, want %d", p.name, requests, len(p.steps))
		}
		for _, step := range p.steps {
			putWithFaults(t, server, p.name, p.content, step)
		}
	}
	prefix := newPrefix()
	put(t, open(t, server.URL(prefix)), content[:1<<20])
	for _, kind := range faultproxy.Kinds {
		for _, times := range []int{1, 3} {
			t.Run(fmt.Sprintf("read/%s/%d", kind, times), func(t *testing.T) {
				t.Parallel()
				readWithFaults(t, server, prefix, get.fault(kind, times))
			})
		}
	}
}

// One fault does no harm. A permanent one is an error, unless the response is not needed.
func putWithFaults(t *testing.T, server *azblobtest.Server, name string, content []byte, step step) {
	for _, kind := range faultproxy.Kinds {
		if kind == faultproxy.CorruptAnswer {
			continue // only TLS protects these bytes; the content of blobs also has checksums
		}
		t.Run(name+"/"+step.name+"/"+string(kind), func(t *testing.T) {
			t.Parallel()
			if err := putBroken(t, server, content, step.fault(kind, 1)); err != nil && kind != faultproxy.CorruptRequest {
				t.Errorf("put: %v", err)
			}
		})
	}
	for _, kind := range []faultproxy.Kind{faultproxy.ResetBefore, faultproxy.ResetAfter, faultproxy.Stall, faultproxy.SlowDown} {
		t.Run(name+"/"+step.name+"/always "+string(kind), func(t *testing.T) {
			t.Parallel()
			err := putBroken(t, server, content, step.fault(kind, -1))
			if made := kind == faultproxy.ResetAfter && (step == create || step == commit); made != (err == nil) {
				t.Errorf("put: %v", err)
			}
		})
	}
}

// putBroken puts an object with a fault. It checks that the object is complete, or that it is missing and a second Put works.
func putBroken(t *testing.T, server *azblobtest.Server, content []byte, fault faultproxy.Fault) error {
	t.Helper()
	proxy, through := server.NewProxy(t)
	proxy.Plan(fault)
	prefix := newPrefix()
	err := openSmall(t, through.URL(prefix, "retries=3")).Put(proxy.Impatient(t.Context()), "object", bytes.NewReader(content))
	sound := open(t, server.URL(prefix))
	if err != nil {
		fails(t, err, storage.ErrUnavailable, "")
		empty(t, sound)
		content = content[1:100] // beside the blocks of the first one
		put(t, sound, content)
	}
	holds(t, sound, content)
	return err
}

// Whatever fails during a read, the reader returns the correct content or an error. With progress, it goes on.
func readWithFaults(t *testing.T, server *azblobtest.Server, prefix string, fault faultproxy.Fault) {
	proxy, through := server.NewProxy(t)
	proxy.Plan(fault)
	is, err := read(proxy.Impatient(t.Context()), open(t, through.URL(prefix, "retries=3")))
	progress := slices.Contains([]faultproxy.Kind{faultproxy.ResetAnswer, faultproxy.StallAnswer, faultproxy.SlowAnswer}, fault.Kind)
	switch {
	case fault.Kind == faultproxy.CorruptAnswer:
		fails(t, err, fail.ErrVerification, "its MD5 is")
	case err != nil && fault.Times > 1 && !progress:
		fails(t, err, storage.ErrUnavailable, "")
	case err != nil || !bytes.Equal(is, content[:1<<20]):
		t.Errorf("read %d bytes: %v", len(is), err)
	}
}

// A read never combines the content of two blobs.
func replacedWhileItIsRead(t *testing.T, server *azblobtest.Server) {
	prefix := newPrefix()
	put(t, open(t, server.URL(prefix)), content[:1<<20])
	proxy, through := server.NewProxy(t)
	proxy.Plan(get.fault(faultproxy.ResetAnswer, 1))
	r, err := open(t, through.URL(prefix)).Open(t.Context(), "object")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	server.Put(t, prefix+"/object", content[1:][:1<<20])
	_, err = io.ReadAll(r)
	fails(t, err, fail.ErrVerification, "replaced while it was being read")
}

type lasting struct{ io.Reader }

func (lasting) Lasting() {}

// A Put that is cancelled while the server works on any request leaves nothing. Only a lasting object stays once it exists.
func cancelledPut(t *testing.T, server *azblobtest.Server) {
	for _, p := range puts(smallBlock) {
		for _, step := range p.steps {
			for _, lasts := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/%s/lasting=%t", p.name, step.name, lasts), func(t *testing.T) {
					t.Parallel()
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					proxy, through := server.NewProxy(t)
					fault, prefix, r := step.fault(faultproxy.LateRequest, 1), newPrefix(), io.Reader(bytes.NewReader(p.content))
					fault.Then = cancel
					proxy.Plan(fault)
					if lasts {
						r = lasting{r}
					}
					if err := openSmall(t, through.URL(prefix)).Put(ctx, "object", r); !errors.Is(err, context.Canceled) {
						t.Errorf("put: %v; want %v", err, context.Canceled)
					}
					proxy.Wait()
					committed := step == create || step == commit || step == confirm
					if s := open(t, server.URL(prefix)); lasts && committed {
						holds(t, s, p.content)
					} else {
						empty(t, s)
					}
				})
			}
		}
	}
}
