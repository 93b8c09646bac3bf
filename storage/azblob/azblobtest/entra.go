package azblobtest

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/http2test"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
)

// These are the credentials that [Entra] accepts.
const (
	Tenant       = "the-tenant"
	ClientSecret = "secret-of-the-application"

	identityHeader = "secret-of-the-host"
)

// Token is valid until the year 2100. Azurite checks its audience, issuer and times, but not its signature.
var Token = part(`{"alg":"HS256","typ":"JWT"}`) + "." +
	part(`{"aud":"https://storage.azure.com","iss":"https://sts.windows.net/the-tenant/","iat":1,"nbf":1,"exp":4102444800}`) +
	"." + part("signature")

func part(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }

// Entra imitates Microsoft Entra ID, and serves App Service's managed identity endpoint at the path /managed.
type Entra struct {
	URL string

	mu    sync.Mutex
	asked url.Values
}

// StartEntra starts an Entra on 127.0.0.1, with a certificate of ca. It ends with the test.
func StartEntra(t testing.TB, ca *pkitest.CA) *Entra {
	t.Helper()
	e, routes := &Entra{}, http.NewServeMux()
	routes.HandleFunc("GET /"+Tenant+"/v2.0/.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		at := e.URL + "/" + Tenant
		_ = json.NewEncoder(w).Encode(map[string]string{
			"issuer":                 at + "/v2.0",
			"authorization_endpoint": at + "/authorize",
			"token_endpoint":         at + "/token",
		})
	})
	routes.HandleFunc("POST /"+Tenant+"/token", func(w http.ResponseWriter, r *http.Request) {
		e.grant(w, r, r.FormValue("client_secret") == ClientSecret || r.FormValue("client_assertion") != "")
	})
	routes.HandleFunc("GET /managed", func(w http.ResponseWriter, r *http.Request) {
		e.grant(w, r, r.Header.Get("X-Identity-Header") == identityHeader)
	})

	server := httptest.NewUnstartedServer(routes)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Pair(t, "entra")}, MinVersion: tls.VersionTLS12}
	e.URL = "https://" + server.Listener.Addr().String()
	http2test.Start(server)
	t.Cleanup(server.Close)
	return e
}

func (e *Entra) grant(w http.ResponseWriter, r *http.Request, valid bool) {
	_ = r.ParseForm()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.asked = r.Form
	w.Header().Set("Content-Type", "application/json")
	if !valid {
		w.WriteHeader(http.StatusUnauthorized)
		_, _ = fmt.Fprint(w, `{"error":"invalid_client","error_description":"AADSTS7000215: Invalid client secret provided.\r\nTrace ID: 1"}`)
		return
	}
	_ = json.NewEncoder(w).Encode(map[string]any{
		"access_token": Token,
		"expires_in":   3600,
		"token_type":   "Bearer",
		"resource":     r.Form.Get("resource"),
	})
}

// Asked returns the parameters of the last request for a token.
func (e *Entra) Asked() url.Values {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.asked
}
