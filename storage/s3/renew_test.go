package s3_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage"
)

func TestRotatedKeysAreReadAgain(t *testing.T) {
	server := startServer(t)
	right := fmt.Sprintf("[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", server.AccessKey, server.SecretKey)
	const revoked = "[default]\naws_access_key_id = revoked\naws_secret_access_key = word\n"

	for _, variable := range []string{"AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE"} {
		t.Run(variable, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "keys")
			t.Setenv("AWS_ACCESS_KEY_ID", "")
			t.Setenv(variable, file)
			expect.NoError(t, os.WriteFile(file, []byte(revoked), 0o600))
			s := open(t, server.URL(bucket, newPrefix()))
			unavailable(t, listError(t, s), true)

			expect.NoError(t, os.WriteFile(file, []byte(right), 0o600))
			expect.NoError(t, listError(t, s))

			// A file that is being rewritten does not take the keys away.
			for _, part := range []string{"", "[default]\n", "[default]\naws_access_key_id = next\n"} {
				expect.NoError(t, os.WriteFile(file, []byte(part), 0o600))
				expect.NoError(t, listError(t, s))
			}
			expect.NoError(t, os.Remove(file))
			expect.NoError(t, listError(t, s))

			expect.NoError(t, os.WriteFile(file, []byte(revoked), 0o600))
			unavailable(t, listError(t, s), true)
		})
	}
}

// roleServer is a token service, and a bucket that accepts the tokens of that service until they are made to expire.
type roleServer struct {
	mu       sync.Mutex
	lifetime time.Duration // of the tokens, by this host's clock
	isDown   bool          // the token service fails
	asked    int           // requests to the token service; each token is the number of its request
	expired  int           // the newest token that the bucket refuses
}

func (r *roleServer) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()

	token, _ := strconv.Atoi(request.Header.Get("X-Amz-Security-Token"))
	switch {
	case request.URL.Path == "/":
		r.grant(w)
	case token <= r.expired:
		w.WriteHeader(http.StatusBadRequest)
		_, _ = fmt.Fprint(w, "<Error><Code>ExpiredToken</Code><Message>too old</Message></Error>")
	default:
		_, _ = fmt.Fprint(w, "<ListBucketResult><Name>"+bucket+"</Name><IsTruncated>false</IsTruncated></ListBucketResult>")
	}
}

func (r *roleServer) grant(w http.ResponseWriter) {
	r.asked++
	if r.isDown {
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = fmt.Fprint(w, "<ErrorResponse><Error><Code>ServiceUnavailable</Code><Message>down for repair</Message></Error></ErrorResponse>")
		return
	}

	expires := time.Now().Add(r.lifetime).UTC().Format(time.RFC3339)
	_, _ = fmt.Fprint(w, strings.NewReplacer(">token<", fmt.Sprintf(">%d<", r.asked), "2100-01-01T00:00:00Z", expires).Replace(grantedRole))
}

// change sets the state of the token service. If expires is set, the bucket stops accepting the current token.
func (r *roleServer) change(isDown, expires bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.isDown = isDown
	if expires {
		r.expired = r.asked
	}
}

// openWithRole returns a store that has used its role once.
func openWithRole(t *testing.T, r *roleServer) storage.Store {
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	useWebIdentity(t, server.URL)

	s := open(t, &url.URL{Scheme: "s3", Host: bucket, RawQuery: "retries=2&path-style=true&endpoint=" + server.URL})
	expect.NoError(t, listError(t, s))
	return s
}

func TestFailedRenewalNamesTheTokenService(t *testing.T) {
	list := func(s storage.Store) error { return listError(t, s) }
	write := func(s storage.Store) error { return s.Put(t.Context(), "object", strings.NewReader("content")) }
	remove := func(s storage.Store) error { return s.Delete(t.Context(), "object") }

	for name, c := range map[string]struct {
		lifetime time.Duration
		request  func(storage.Store) error
	}{
		"list":                        {-time.Second, list},
		"put":                         {-time.Second, write},
		"delete":                      {-time.Second, remove},
		"the server's clock is ahead": {time.Hour, list},
	} {
		t.Run(name, func(t *testing.T) {
			role := &roleServer{lifetime: c.lifetime}
			s := openWithRole(t, role)

			// The bucket still accepts the old credentials.
			role.change(true, false)
			expect.NoError(t, listError(t, s))

			role.change(true, true)
			for range 2 {
				err := c.request(s)
				unavailable(t, err, false)
				expect.Contains(t, err, "token service (STS)", "ServiceUnavailable: down for repair")
				expect.Omits(t, fail.Hint(err), "get new ones")
			}

			role.change(false, true)
			expect.NoError(t, listError(t, s))
		})
	}
}

// After a failed renewal, the SDK would not ask again for a minute.
func TestARefusedRoleIsRenewedAtOnce(t *testing.T) {
	role := &roleServer{lifetime: -time.Second}
	s := openWithRole(t, role)
	role.change(true, false)
	expect.NoError(t, listError(t, s))

	role.change(false, true)

	expect.NoError(t, listError(t, s))
}

func TestRetriesOfTheTokenServiceAreNotRetried(t *testing.T) {
	role := &roleServer{lifetime: time.Hour}
	s := openWithRole(t, role)
	role.change(true, true)

	unavailable(t, listError(t, s), false)

	expect.Equal(t, "requests for a token", role.asked, 1+2)
}
