package azblob_test

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/faultproxy"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/azblob/azblobtest"
)

// A large blob is stored in the requested tier. A blob archived by a lifecycle rule is unavailable, and not damaged.
func tiers(t *testing.T, server *azblobtest.Server) {
	for size, want := range map[int]string{128<<10 - 1: "Hot", 128 << 10: "Cold", block + 1: "Cold"} {
		prefix := newPrefix()
		s, stored := open(t, server.URL(prefix, "tier=cold")), server.Client(t).NewBlobClient(prefix+"/object")
		put(t, s, content[:size])
		if is, err := stored.GetProperties(t.Context(), nil); err != nil || *is.AccessTier != want {
			t.Fatalf("%d bytes: %+v, %v", size, is, err)
		}
		if _, err := stored.SetTier(t.Context(), blob.AccessTierArchive, nil); err != nil {
			t.Fatal(err)
		}
		_, err := read(t.Context(), s)
		fails(t, err, storage.ErrUnavailable, "rehydrate it first")
	}
}

const modeHeader, untilHeader = "X-Ms-Immutability-Policy-Mode", "X-Ms-Immutability-Policy-Until-Date"

// immutable adds version-level immutability to Azurite, which has none. As Azure documents it, the policy of an upload is
// unlocked until a request locks it.
func immutable(proxy *faultproxy.Proxy) {
	var modes, ends sync.Map // by path
	proxy.Answer(func(response *http.Response) {
		r := response.Request
		switch until, _ := ends.Load(r.URL.Path); {
		case r.URL.Query().Get("comp") == "immutabilityPolicies":
			modes.Store(r.URL.Path, strings.ToLower(r.Header.Get(modeHeader)))
			ends.Store(r.URL.Path, r.Header.Get(untilHeader))
			response.StatusCode = http.StatusOK
		case response.StatusCode == http.StatusCreated && r.Header.Get(untilHeader) != "":
			modes.Store(r.URL.Path, "unlocked")
			ends.Store(r.URL.Path, r.Header.Get(untilHeader))
		case until != nil:
			mode, _ := modes.Load(r.URL.Path)
			response.Header.Set(modeHeader, mode.(string))
			response.Header.Set(untilHeader, until.(string))
		}
	})
}

func immutableBlobs(t *testing.T, server *azblobtest.Server) {
	proxy, through := server.NewProxy(t)
	immutable(proxy)
	for i, mode := range []string{"unlocked", "locked"} {
		for _, p := range puts(block) {
			s := open(t, through.URL(newPrefix(), "lock-mode="+mode, fmt.Sprintf("lock-for=%dd", 30+i)))
			put(t, s, p.content)
			fails(t, s.Delete(t.Context(), "object"), storage.ErrLocked, "Z ("+mode+")")
			holds(t, s, p.content)

			later := time.Now().Add(32 * 24 * time.Hour).UTC().Format(http.TimeFormat) // by the server's clock
			proxy.Imitate(nil, func(h http.Header) { h.Set("Date", later) })
			if err := s.Delete(t.Context(), "object"); err != nil {
				t.Errorf("delete after the policy has ended: %v", err)
			}
			empty(t, s)
			proxy.Imitate(nil, nil)
		}
	}
	prefix := newPrefix()
	put(t, open(t, through.URL(prefix, "lock-mode=locked", "lock-for=1d")), content[:10])
	s := open(t, through.URL(prefix, "lock-mode=unlocked", "lock-for=9d"))
	before, _ := s.(storage.Locker).Lock(t.Context(), "object")
	err := s.(storage.LockExtender).ExtendLock(t.Context(), "object")
	expect.ErrorIs(t, err, nil)
	after, _ := s.(storage.Locker).Lock(t.Context(), "object")
	if after <= before {
		t.Errorf("got the lock %s, want one that ends later than %s", after, before)
	}
	if !strings.HasSuffix(after, "(locked)") {
		t.Errorf("got the lock %s, want the mode to stay locked", after)
	}

	s = open(t, through.URL(newPrefix()))
	put(t, s, content[:10])
	proxy.Imitate(nil, func(h http.Header) { h.Set("X-Ms-Legal-Hold", "true") })
	fails(t, s.Delete(t.Context(), "object"), storage.ErrLocked, "legal hold")
	proxy.Imitate(func(r *http.Request) (int, string) { // a policy of the whole container
		if r.Method == http.MethodDelete {
			return http.StatusConflict, "BlobImmutableDueToPolicy"
		}
		return 0, ""
	}, nil)
	fails(t, s.Delete(t.Context(), "object"), storage.ErrLocked, "BlobImmutableDueToPolicy")
	holds(t, s, content[:10])
}

// If the stored blob is not what was requested, Put fails and removes it. Azurite itself ignores a lock.
func ignoredSettings(t *testing.T, server *azblobtest.Server) {
	proxy, through := server.NewProxy(t)
	for _, c := range []struct {
		settings, header, value string
		kind                    error
		want                    string
	}{
		{"lock-mode=Locked lock-for=1d", "Server", "", nil, "but the server did not lock the blob"},
		{"tier=Cool", "X-Ms-Access-Tier", "Hot", nil, `requested tier=Cool, but the server stored the blob in the tier "Hot"`},
		{"", "Content-Md5", "", nil, "requested checksum=md5"},
		{"", "Content-Md5", "AAAAAAAAAAAAAAAAAAAAAA==", fail.ErrVerification, "stored on the server has MD5 0000"},
	} {
		proxy.Imitate(nil, func(h http.Header) { h.Set(c.header, c.value) })
		prefix := newPrefix()
		err := open(t, through.URL(prefix, strings.Fields(c.settings)...)).Put(t.Context(), "object", bytes.NewReader(content[:128<<10]))
		fails(t, err, c.kind, c.want)
		empty(t, open(t, server.URL(prefix)))
	}

	s := open(t, through.URL(newPrefix(), "checksum=none")) // with the wrong sum in each response
	put(t, s, content)
	holds(t, s, content)
}

func probes(t *testing.T, server *azblobtest.Server) {
	found := func(url string, want ...string) {
		t.Helper()
		var all string
		for _, f := range open(t, url).(storage.Prober).Probe(t.Context(), "own") {
			all += fmt.Sprintf("%s, asked %t: %s%v\n", f.Name, f.Asked, f.Detail, f.Err)
		}
		for _, line := range want {
			if !strings.Contains(all, line) {
				t.Errorf("no %q in\n%s", line, all)
			}
		}
	}
	found(server.URL(newPrefix()), "a corrupted upload is refused", "only if it does not exist yet",
		"never overwrites an existing blob", "Hot, by the account's default",
		"immutability, asked false: lock-mode is not set", "clock, asked true: within")
	found(server.URL(newPrefix(), "tier=Cool", "lock-mode=Locked", "lock-for=1d"), "Cool, as requested",
		"immutability, asked true: put own/immutability: etcdha requested lock-mode=Locked")

	proxy, through := server.NewProxy(t)
	immutable(proxy)
	proxy.Imitate(func(r *http.Request) (int, string) {
		r.Header.Del("If-None-Match")
		r.Header.Del("Content-Md5")
		return 0, ""
	}, nil)
	setenv(t, "AZURE_STORAGE_SAS_TOKEN="+azblobtest.SAS(t, "rcwdl", time.Now().Add(time.Hour))) // it does not sign headers
	found(through.URL(newPrefix(), "lock-mode=Locked", "lock-for=1d"), "checksums, asked true: the server accepted an upload",
		"conditional put, asked true: the server ignores", "blocks, asked true: the server ignores",
		"(locked): the test objects cannot be deleted")
}
