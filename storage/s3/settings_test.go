package s3_test

import (
	"errors"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/s3"
)

var defaults = s3.Settings{Bucket: "backups", Checksum: s3.ChecksumCRC32, Retries: 5, Timeout: time.Minute}

func with(change func(*s3.Settings)) s3.Settings {
	s := defaults
	change(&s)
	return s
}

var valid = []struct {
	url, canonical string // "" if it equals url
	want           s3.Settings
}{
	{"s3://backups", "", defaults},
	{"s3://backups/", "s3://backups", defaults},
	{"s3://backups/etcd/prod/", "s3://backups/etcd/prod", with(func(s *s3.Settings) { s.Prefix = "etcd/prod" })},
	{"s3://my.bucket-1", "", with(func(s *s3.Settings) { s.Bucket = "my.bucket-1" })},
	{"s3://Old_Backups..2012-", "", with(func(s *s3.Settings) { s.Bucket = "Old_Backups..2012-" })},
	{"s3://" + strings.Repeat("b", 255), "", with(func(s *s3.Settings) { s.Bucket = strings.Repeat("b", 255) })},
	{"s3://tenant:Backups/etcd", "", with(func(s *s3.Settings) { s.Bucket, s.Prefix = "tenant:Backups", "etcd" })},
	{"s3://backups?endpoint=https%3A%2F%2Fs3.example.com%3A9000&path-style=true",
		"s3://backups?endpoint=https://s3.example.com:9000&path-style=true",
		with(func(s *s3.Settings) { s.Endpoint, s.PathStyle = "https://s3.example.com:9000", true })},
	{"s3://backups?path-style", "s3://backups?path-style=true", with(func(s *s3.Settings) { s.PathStyle = true })},
	{"s3://backups?path-style=0", "s3://backups", defaults},
	{"s3://backups?profile=etcd+backup&region=eu-central-1", "",
		with(func(s *s3.Settings) { s.Profile, s.Region = "etcd backup", "eu-central-1" })},
	{"s3://backups?ca-file=/etc/ca.pem&proxy=http://proxy:3128", "",
		with(func(s *s3.Settings) { s.CAFile, s.Proxy = "/etc/ca.pem", "http://proxy:3128" })},
	{"s3://backups?sse=AES256", "", with(func(s *s3.Settings) { s.SSE = types.ServerSideEncryptionAes256 })},
	{"s3://backups?sse=aws:kms&sse-kms-key-id=alias/backups", "", with(func(s *s3.Settings) {
		s.SSE, s.SSEKMSKeyID = types.ServerSideEncryptionAwsKms, "alias/backups"
	})},
	{"s3://backups?lock-for=720h&lock-mode=COMPLIANCE", "s3://backups?lock-for=30d&lock-mode=COMPLIANCE", with(func(s *s3.Settings) {
		s.LockMode, s.LockFor = types.ObjectLockModeCompliance, 30*24*time.Hour
	})},
	{"s3://backups?lock-for=90m&lock-mode=GOVERNANCE", "s3://backups?lock-for=1h30m&lock-mode=GOVERNANCE", with(func(s *s3.Settings) {
		s.LockMode, s.LockFor = types.ObjectLockModeGovernance, 90*time.Minute
	})},
	{"s3://backups?storage-class=STANDARD_IA", "", with(func(s *s3.Settings) { s.StorageClass = types.StorageClassStandardIa })},
	{"s3://backups?checksum=none", "", with(func(s *s3.Settings) { s.Checksum = s3.ChecksumNone })},
	{"s3://backups?retries=5&timeout=60s&rate-limit=0", "s3://backups", defaults},
	{"s3://backups?rate-limit=10MiB&retries=1&timeout=1h",
		"s3://backups?rate-limit=10485760&retries=1&timeout=1h", with(func(s *s3.Settings) {
			s.RateLimit, s.Retries, s.Timeout = 10<<20, 1, time.Hour
		})},
}

func TestSettings(t *testing.T) {
	for _, c := range valid {
		is, err := s3.Parse(parseURL(t, c.url))
		if err != nil || is != c.want {
			t.Errorf("%s: %+v, %v; want %+v", c.url, is, err, c.want)
			continue
		}
		if c.canonical == "" {
			c.canonical = c.url
		}
		if is.String() != c.canonical {
			t.Errorf("%s is formatted as %s, want %s", c.url, is, c.canonical)
		}
	}
}

var invalid = []struct{ url, complaint string }{
	{"file://backups", "not an S3 store URL"},
	{"s3:backups", "not an S3 store URL"},
	{"s3://backups#hunter2", "not an S3 store URL"},
	{"s3://AKID:hunter2@backups", "contains credentials"},
	{"s3://hunter2@backups", "contains credentials"},
	{"s3://", "no valid bucket name"},
	{"s3:///prefix", "no valid bucket name"},
	{"s3://backups:9000", "a server address instead of a bucket name"},
	{"s3://127.0.0.1:9000/backups", "a server address instead of a bucket name"},
	{"s3://ab", "no valid bucket name"},
	{"s3://tenant:ab", "no valid bucket name"},
	{"s3://tenant:back+ups", "no valid bucket name"},
	{"s3://[::1]:9000/backups", "a server address instead of a bucket name"},
	{"s3://back+ups", "no valid bucket name"},
	{"s3://127.0.0.1", "no valid bucket name"},
	{"s3://" + strings.Repeat("b", 256), "no valid bucket name"},
	{"s3://backups/a//b", "prefix in the S3 URL is invalid"},
	{"s3://backups/a/../b", "prefix in the S3 URL is invalid"},
	{"s3://backups/.hidden", "prefix in the S3 URL is invalid"},
	{"s3://backups/a%20b", "prefix in the S3 URL is invalid"},
	{"s3://backups/" + strings.Repeat("long/", 52), "is too long: 259 bytes (limit: 256)"},
	{"s3://backups?regoin=hunter2", "unknown S3 setting regoin"},
	{"s3://backups?access-key=hunter2", "unknown S3 setting access-key"},
	{"s3://backups?hunter2", "unknown setting"},
	{"s3://backups?a=%zz", "malformed"},
	{"s3://backups?region=a;b", "malformed"},
	{"s3://backups?region=a&region=b", "setting region is given 2 times"},
	{"s3://backups?region=", "setting region: want a name"},
	{"s3://backups?lock-mode=&lock-for=30d", "setting lock-mode: want GOVERNANCE or COMPLIANCE"},
	{"s3://backups?lock-mode=compliance&lock-for=30d", "setting lock-mode: want GOVERNANCE or COMPLIANCE"},
	{"s3://backups?lock-mode=COMPLIANCE", "lock-mode needs lock-for"},
	{"s3://backups?lock-for=30d", "lock-for needs lock-mode"},
	{"s3://backups?lock-mode=COMPLIANCE&lock-for=0d", "setting lock-for: want a duration"},
	{"s3://backups?lock-mode=COMPLIANCE&lock-for=-1d", "setting lock-for: want a duration"},
	{"s3://backups?lock-mode=COMPLIANCE&lock-for=36501d", "setting lock-for: want a duration"},
	{"s3://backups?lock-mode=COMPLIANCE&lock-for=1.5d", "setting lock-for: want a duration"},
	{"s3://backups?lock-mode=COMPLIANCE&lock-for=1d&checksum=none", "cannot be used together"},
	{"s3://backups?sse=AES128", "setting sse: want AES256"},
	{"s3://backups?sse-kms-key-id=hunter2", "sse-kms-key-id needs sse=aws:kms"},
	{"s3://backups?sse=AES256&sse-kms-key-id=hunter2", "sse-kms-key-id needs sse=aws:kms"},
	{"s3://backups?storage-class=GLACIER", "archived objects cannot be read immediately"},
	{"s3://backups?storage-class=deep", "setting storage-class: want a class"},
	{"s3://backups?checksum=md5", "setting checksum: want crc32 or none"},
	{"s3://backups?endpoint=s3.example.com:9000", "setting endpoint: want a URL"},
	{"s3://backups?endpoint=https://AKID:hunter2@s3.example.com", "setting endpoint: want a URL"},
	{"s3://backups?endpoint=https://s3.example.com?a=hunter2", "setting endpoint: want a URL"},
	{"s3://backups?proxy=http://user:hunter2@proxy:3128", "setting proxy: want a URL"},
	{"s3://backups?path-style=hunter2", "setting path-style: want true or false"},
	{"s3://backups?retries=0", "setting retries: want a number"},
	{"s3://backups?timeout=1ms", "setting timeout: want a duration"},
	{"s3://backups?rate-limit=-1", "setting rate-limit: want a number of bytes"},
	{"s3://backups?rate-limit=fast", "setting rate-limit: want a number of bytes"},
}

func TestInvalidSettings(t *testing.T) {
	for _, c := range invalid {
		is, err := s3.Parse(parseURL(t, c.url))
		if !errors.Is(err, fail.ErrUsage) || !strings.Contains(err.Error(), c.complaint) {
			t.Errorf("%s: got the error %v, want a usage error with %q", c.url, err, c.complaint)
		}
		if is != (s3.Settings{}) {
			t.Errorf("%s: got the settings %+v, want none", c.url, is)
		}
		if err != nil && strings.Contains(err.Error()+fail.Hint(err).Text, "hunter2") {
			t.Errorf("%s: the error contains a secret: %v", c.url, err)
		}
	}
}

// Parsed settings are formatted so that they parse to the same value, and leave room for every key.
func FuzzSettings(f *testing.F) {
	for _, c := range valid {
		f.Add(c.url)
	}
	for _, c := range invalid {
		f.Add(c.url)
	}
	f.Fuzz(func(t *testing.T, raw string) {
		u, err := url.Parse(raw)
		if err != nil {
			return
		}
		is, err := s3.Parse(u)
		if err != nil {
			if !errors.Is(err, fail.ErrUsage) {
				t.Errorf("%q: error %v; want kind %v", raw, err, fail.ErrUsage)
			}
			return
		}
		again, err := s3.Parse(parseURL(t, is.String()))
		if err != nil || again != is {
			t.Errorf("%q is %+v, formatted as %s, which is %+v, %v", raw, is, is, again, err)
		}
		longest := strings.Repeat("k", 255) + "/" + strings.Repeat("k", 255) + "/" + strings.Repeat("k", 188)
		if err := storage.CheckKey(longest); err != nil {
			t.Fatal(err)
		}
		if n := len(is.Prefix) + 1 + len(longest); n > 1024 {
			t.Errorf("%q leads to keys of %d bytes", raw, n)
		}
	})
}

// Flags and environment variables are generated from this table.
func TestParams(t *testing.T) {
	for _, p := range s3.Kind.Params {
		expect.Equal(t, p.Name+": has a usage text", p.Usage != "", true)
		expect.Equal(t, "name", p.Name, strings.ToLower(p.Name))
		expect.Omits(t, p.Name, "_", " ", "=")
	}
}

func parseURL(t *testing.T, raw string) *url.URL {
	t.Helper()
	u, err := storage.ParseURL(raw)
	if err != nil {
		t.Fatal(err)
	}
	return u
}
