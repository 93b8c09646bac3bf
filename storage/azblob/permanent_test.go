package azblob_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/azblob/azblobtest"
)

// unavailable checks that a listing fails, and whether it does so for good.
func unavailable(t *testing.T, s storage.Store, isPermanent bool) {
	t.Helper()
	_, err := list(t, s)
	if !errors.Is(err, storage.ErrUnavailable) || errors.Is(err, fail.ErrPermanent) != isPermanent {
		t.Errorf("%v; want %v, permanent: %t", err, storage.ErrUnavailable, isPermanent)
	}
}

func TestWhichRefusalsArePermanent(t *testing.T) {
	for _, c := range []struct {
		code        string
		status      int
		isPermanent bool
	}{
		{"ContainerNotFound", http.StatusNotFound, true},
		{"AuthenticationFailed", http.StatusForbidden, true},
		{"AuthorizationPermissionMismatch", http.StatusForbidden, true},
		{"InvalidAuthenticationInfo", http.StatusUnauthorized, false},
		{"ServerBusy", http.StatusServiceUnavailable, false},
		{"", http.StatusNotFound, false}, // of a proxy
	} {
		unavailable(t, serving(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Ms-Error-Code", c.code)
			w.WriteHeader(c.status)
		}), c.isPermanent)
	}
}

func TestUntrustedCertificateIsPermanent(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	s := open(t, "azblob://backups?retries=1&endpoint="+server.URL+"/account")
	unavailable(t, s, true)

	server.Close()
	unavailable(t, s, false)
}

func TestRefusedClientSecretIsPermanent(t *testing.T) {
	ca := pkitest.New(t)
	entra := azblobtest.StartEntra(t, ca)
	url := "azblob://backups?retries=1&client-id=app&tenant-id=" + azblobtest.Tenant +
		"&ca-file=" + ca.File + "&endpoint=" + entra.URL + "/account"

	setenv(t, "AZURE_CLIENT_SECRET=hunter2", "AZURE_AUTHORITY_HOST="+entra.URL)
	unavailable(t, open(t, url), true)

	t.Setenv("AZURE_AUTHORITY_HOST", "https://127.0.0.1:1")
	unavailable(t, open(t, url), false)
}
