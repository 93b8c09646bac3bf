package s3_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// Objects are locked for the requested time, whether they have one part or several.
func TestLockedObjectsStay(t *testing.T) {
	server := startServer(t)
	server.MakeLockBucket(t, "locked")
	s := open(t, server.URL("locked", "prefix", "lock-mode=GOVERNANCE", "lock-for=30d"))
	for key, size := range map[string]int{"small": 1000, "multipart": part + 1000} {
		before := time.Now().Truncate(time.Second)
		put(t, s, key, random(1, size))
		until, ok := strings.CutPrefix(lock(t, s, key), "GOVERNANCE until ")
		at, err := time.Parse(time.RFC3339, until)
		if !ok || err != nil {
			t.Fatalf("%s: got the lock %q, want GOVERNANCE until a time", key, until)
		}
		if in := at.Sub(before); in < 30*24*time.Hour || in > 30*24*time.Hour+time.Minute {
			t.Errorf("%s is locked until %q; want 30 days from %v", key, until, before)
		}
		if err := s.Delete(t.Context(), key); !errors.Is(err, storage.ErrLocked) || !strings.Contains(err.Error(), "GOVERNANCE until") {
			t.Errorf("delete: %v; want %v", err, storage.ErrLocked)
		}
		holds(t, s, key, random(1, size))
	}
}

// The end of a lock is computed from the server's clock. The local clock is used only if the response has no
// date.
func TestLocksEndByTheClockOfTheServer(t *testing.T) {
	server := startServer(t)
	server.MakeLockBucket(t, "locked")
	prefix := newPrefix()
	put(t, open(t, server.URL("locked", prefix, "lock-mode=GOVERNANCE", "lock-for=30d")), "object", []byte("content"))

	later := time.Now().AddDate(1, 0, 0)
	for _, c := range []struct {
		name   string
		now    time.Time
		date   string // of the response; "" for the server's own
		locked bool
	}{
		{"both agree", time.Now(), "", true},
		{"our clock is fast", later, "", true},
		{"the server has reached the end", time.Now(), later.UTC().Format(http.TimeFormat), false},
		{"no time is told, and ours is before the end", time.Now(), "none", true},
		{"no time is told, and ours has reached the end", later, "none", false},
	} {
		proxy := server.NewProxy(t)
		proxy.Answer(func(r *http.Response) {
			if c.date != "" {
				r.Header.Set("Date", c.date)
			}
		})

		s := openAt(t, proxy.URL("locked", prefix), c.now)
		if is := lock(t, s, "object"); (is != "") != c.locked {
			t.Errorf("%s: the lock is %q, want one: %v", c.name, is, c.locked)
		}
	}
}

// openAt opens a store on a host whose clock stands at now.
func openAt(t *testing.T, u *url.URL, now time.Time) storage.Store {
	t.Helper()
	wrong := opener
	wrong.Now = func() time.Time { return now }
	s, err := wrong.Open(t.Context(), u, true)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestLegalHold(t *testing.T) {
	server := startServer(t)
	server.MakeLockBucket(t, "locked")
	s := open(t, server.URL("locked", "prefix"))
	put(t, s, "object", []byte("content"))
	if is := lock(t, s, "object"); is != "" {
		t.Errorf("an object without a lock reports %q", is)
	}

	hold(t, server, types.ObjectLockLegalHoldStatusOn)
	if is := lock(t, s, "object"); is != "legal hold" {
		t.Errorf("an object on hold reports %q", is)
	}
	if err := s.Delete(t.Context(), "object"); !errors.Is(err, storage.ErrLocked) {
		t.Errorf("delete: %v; want %v", err, storage.ErrLocked)
	}

	hold(t, server, types.ObjectLockLegalHoldStatusOff)
	if err := s.Delete(t.Context(), "object"); err != nil {
		t.Error(err)
	}
	absent(t, s, "object")

	if err := s.Delete(t.Context(), "object"); err != nil {
		t.Errorf("delete of a missing object: %v", err)
	}
	if _, err := s.(storage.Locker).Lock(t.Context(), "object"); !errors.Is(err, storage.ErrNotExist) {
		t.Errorf("lock of a missing object: %v", err)
	}
}

func hold(t *testing.T, server *s3test.Server, status types.ObjectLockLegalHoldStatus) {
	t.Helper()
	_, err := server.Client().PutObjectLegalHold(t.Context(), &sdk.PutObjectLegalHoldInput{
		Bucket: aws.String("locked"), Key: aws.String("prefix/object"), LegalHold: &types.ObjectLockLegalHold{Status: status},
	})
	if err != nil {
		t.Fatal(err)
	}
}

func lock(t *testing.T, s storage.Store, key string) string {
	t.Helper()
	is, err := s.(storage.Locker).Lock(t.Context(), key)
	if err != nil {
		t.Fatal(err)
	}
	return is
}

// A bucket without Object Lock stores the object, and does not lock it.
func TestLockInABucketWithoutObjectLock(t *testing.T) {
	server := startServer(t)
	s := open(t, server.URL(bucket, newPrefix(), "lock-mode=COMPLIANCE", "lock-for=1d"))
	err := s.Put(t.Context(), "object", strings.NewReader("content"))
	expect.Contains(t, err, "requested lock-mode=COMPLIANCE until", "did not lock the object")
	absent(t, s, "object")
}

// If a server accepts a setting, but does something else, the Put fails and leaves no object.
func TestServerIgnoresSettings(t *testing.T) {
	server := startServer(t)
	server.MakeLockBucket(t, "locked")
	const arn = "arn:aws:kms:eu-central-1:111122223333:key/1234abcd"
	for _, c := range []struct {
		name, bucket string
		settings     []string
		answer       map[string]string // changed headers of the response; "" removes one
		complaint    string            // "" if the put succeeds
	}{
		{"no encryption", bucket, []string{"sse=AES256"}, nil, "requested sse=AES256, but the server stored the object unencrypted"},
		{"no encryption by KMS", bucket, []string{"sse=aws:kms"}, nil, "requested sse=aws:kms, but the server stored the object unencrypted"},
		{"encryption", bucket, []string{"sse=AES256"}, map[string]string{"X-Amz-Server-Side-Encryption": "AES256"}, ""},
		{"another encryption", bucket, []string{"sse=aws:kms"}, map[string]string{"X-Amz-Server-Side-Encryption": "AES256"},
			"requested sse=aws:kms, but the server stored the object encrypted with AES256"},
		{"key", bucket, []string{"sse=aws:kms", "sse-kms-key-id=1234abcd"},
			map[string]string{"X-Amz-Server-Side-Encryption": "aws:kms", "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id": arn}, ""},
		{"key by ARN", bucket, []string{"sse=aws:kms:dsse", "sse-kms-key-id=" + arn},
			map[string]string{"X-Amz-Server-Side-Encryption": "aws:kms:dsse", "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id": arn}, ""},
		{"key by alias", bucket, []string{"sse=aws:kms", "sse-kms-key-id=alias/backups"},
			map[string]string{"X-Amz-Server-Side-Encryption": "aws:kms", "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id": arn}, ""},
		{"another key", bucket, []string{"sse=aws:kms", "sse-kms-key-id=abcd"},
			map[string]string{"X-Amz-Server-Side-Encryption": "aws:kms", "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id": arn},
			"requested sse-kms-key-id, but the server encrypted it with key " + arn},
		{"no lock", "locked", []string{"lock-mode=GOVERNANCE", "lock-for=1h"},
			map[string]string{"X-Amz-Object-Lock-Mode": "", "X-Amz-Object-Lock-Retain-Until-Date": ""}, "but the server did not lock the object"},
		{"another lock", "locked", []string{"lock-mode=GOVERNANCE", "lock-for=1h"},
			map[string]string{"X-Amz-Object-Lock-Mode": "COMPLIANCE"}, "but the server locked the object in COMPLIANCE mode until 2"},
		{"a shorter lock", "locked", []string{"lock-mode=GOVERNANCE", "lock-for=1h"},
			map[string]string{"X-Amz-Object-Lock-Retain-Until-Date": "2026-01-01T00:00:00Z"},
			"but the server locked the object in GOVERNANCE mode until 2026-01-01T00:00:00Z"},
		{"another checksum", bucket, nil, map[string]string{"X-Amz-Checksum-Crc32": "AAAAAA=="}, `has CRC-32 "AAAAAA==" instead of`},
		{"another size", bucket, nil, map[string]string{"Content-Length": "999"}, "stored 999 bytes instead of 1000"},
	} {
		t.Run(c.name, func(t *testing.T) {
			prefix := newPrefix()
			proxy := server.NewProxy(t)
			proxy.Answer(func(r *http.Response) {
				for name, value := range c.answer {
					if r.Request.Method != http.MethodHead {
						continue
					}
					if r.Header.Set(name, value); value == "" {
						r.Header.Del(name)
					}
				}
			})
			err := open(t, proxy.URL(c.bucket, prefix, c.settings...)).Put(t.Context(), "object", bytes.NewReader(random(1, 1000)))
			sound := open(t, server.URL(c.bucket, prefix))
			if c.complaint == "" {
				if err != nil {
					t.Errorf("put: %v", err)
				}
				holds(t, sound, "object", random(1, 1000))
				return
			}
			if err == nil || !strings.Contains(err.Error(), c.complaint) {
				t.Errorf("put: %v; want %q", err, c.complaint)
			}
			if fail.Hint(err).IsZero() && !errors.Is(err, fail.ErrVerification) {
				t.Errorf("no hint for %v", err)
			}
			absent(t, sound, "object")
		})
	}
}

// The versions of a key stay together across the pages of a listing.
func TestVersionsAcrossPages(t *testing.T) {
	server := startServer(t)
	server.MakeLockBucket(t, "locked")
	s := open(t, server.URL("locked", "prefix"))
	for _, key := range []string{"a", "b", "c", "d"} {
		for size := range 5 {
			_, err := server.Client().PutObject(t.Context(), &sdk.PutObjectInput{
				Bucket: new("locked"),
				Key:    new("prefix/" + key),
				Body:   bytes.NewReader(make([]byte, size+1)),
			})
			must.Do(err)
			must.Do(s.Delete(t.Context(), key))
		}
	}

	var got []string
	for all, err := range s.(storage.Versioner).Versions(t.Context(), "", "a") {
		must.Do(err)
		if newest := all[len(all)-1]; newest.Key != "a" {
			got = append(got, fmt.Sprint(newest.Key, len(all), all[0].Size, newest.Deleted))
		}
	}

	if want := []string{"b5 1 true", "c5 1 true", "d5 1 true"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
