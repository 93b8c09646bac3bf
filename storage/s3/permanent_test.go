package s3_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage"
)

// serverSaying starts a server that gives one answer to every request, and returns its URL.
func serverSaying(t *testing.T, status int, body string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = fmt.Fprint(w, body)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// refusing returns a store whose server answers every request with an error.
func refusing(t *testing.T, status int, code string) storage.Store {
	endpoint := serverSaying(t, status, "<Error><Code>"+code+"</Code><Message>no</Message></Error>")
	return open(t, &url.URL{Scheme: "s3", Host: bucket, RawQuery: "retries=1&path-style=true&endpoint=" + endpoint})
}

// unavailable checks that a store has failed, and whether it has done so for good.
func unavailable(t *testing.T, err error, isPermanent bool) {
	t.Helper()
	if !errors.Is(err, storage.ErrUnavailable) || errors.Is(err, fail.ErrPermanent) != isPermanent {
		t.Errorf("%v; want %v, permanent: %t", err, storage.ErrUnavailable, isPermanent)
	}
}

// useWebIdentity replaces the keys of the environment by a role, for which the SDK asks the token service at sts.
func useWebIdentity(t *testing.T, sts string) {
	token := filepath.Join(t.TempDir(), "token")
	expect.NoError(t, os.WriteFile(token, []byte("token-of-the-pod"), 0o600))

	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_ROLE_ARN", "arn:aws:iam::111122223333:role/backups")
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", token)
	t.Setenv("AWS_ENDPOINT_URL_STS", sts)
}

// useProfileWithRole is like useWebIdentity, for a profile that assumes the role with keys.
func useProfileWithRole(t *testing.T, sts string) {
	file := filepath.Join(t.TempDir(), "config")
	expect.NoError(t, os.WriteFile(file, []byte("[default]\nrole_arn = arn:aws:iam::111122223333:role/backups\nsource_profile = user\n"+
		"[profile user]\naws_access_key_id = name\naws_secret_access_key = word\n"), 0o600))

	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_CONFIG_FILE", file)
	t.Setenv("AWS_ENDPOINT_URL_STS", sts)
}

const grantedRole = `<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
<AccessKeyId>name</AccessKeyId><SecretAccessKey>word</SecretAccessKey><SessionToken>token</SessionToken>
<Expiration>2100-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`

func TestWhichRefusalsArePermanent(t *testing.T) {
	for _, c := range []struct {
		code               string
		status             int
		withKeys, withRole bool
	}{
		{"NoSuchBucket", http.StatusNotFound, true, true},
		{"AccessDenied", http.StatusForbidden, true, true},
		{"PermanentRedirect", http.StatusMovedPermanently, true, true},
		{"AuthorizationHeaderMalformed", http.StatusBadRequest, true, true},
		{"InvalidAccessKeyId", http.StatusForbidden, true, false},
		{"XAdminUserNotFound", http.StatusNotFound, true, false},
		{"ExpiredToken", http.StatusBadRequest, true, false},
		{"RequestTimeTooSkewed", http.StatusForbidden, false, false},
		{"SlowDown", http.StatusServiceUnavailable, false, false},
		{"InternalError", http.StatusInternalServerError, false, false},
	} {
		t.Run(c.code, func(t *testing.T) {
			unavailable(t, listError(t, refusing(t, c.status, c.code)), c.withKeys)

			useWebIdentity(t, serverSaying(t, http.StatusOK, grantedRole))
			err := listError(t, refusing(t, c.status, c.code))
			unavailable(t, err, c.withRole)
			expect.Contains(t, err, c.code)
		})
	}
}

// The error names the token service, and not the rights for the bucket.
func TestTokenServiceDeniesTheRole(t *testing.T) {
	for name, use := range map[string]func(*testing.T, string){"web identity": useWebIdentity, "profile": useProfileWithRole} {
		for _, c := range []struct {
			code        string
			status      int
			isPermanent bool
		}{
			{"AccessDenied", http.StatusForbidden, true},
			{"ExpiredTokenException", http.StatusBadRequest, false},
			{"ServiceUnavailable", http.StatusServiceUnavailable, false},
		} {
			t.Run(name+"/"+c.code, func(t *testing.T) {
				refusal := "<ErrorResponse><Error><Code>" + c.code + "</Code><Message>not you</Message></Error></ErrorResponse>"
				use(t, serverSaying(t, c.status, refusal))
				s := refusing(t, http.StatusTeapot, "NotReached")

				for _, err := range []error{listError(t, s), s.Delete(t.Context(), "object")} {
					unavailable(t, err, c.isPermanent)
					expect.Contains(t, err, "token service", c.code, "not you")
					expect.Contains(t, fail.Hint(err), "AWS_ROLE_ARN", "trust policy")
				}
			})
		}
	}
}

// A metadata service that fails may have credentials later. One that knows no role will not.
func TestMetadataServiceWithoutCredentials(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	unavailable(t, listError(t, refusing(t, http.StatusTeapot, "NotReached")), true) // it is disabled

	for status, isPermanent := range map[int]bool{http.StatusNotFound: true, http.StatusTooManyRequests: false} {
		t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", serverSaying(t, status, ""))
		t.Setenv("AWS_EC2_METADATA_DISABLED", "false")
		unavailable(t, listError(t, refusing(t, http.StatusTeapot, "NotReached")), isPermanent)
	}
}
