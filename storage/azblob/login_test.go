package azblob_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/azblob"
	"github.com/etcdha/etcdha/storage/azblob/azblobtest"
)

// Each form of credentials stores and reads an object. Azurite checks keys and signatures; tokens come from an imitation.
func everyLogin(t *testing.T, server *azblobtest.Server) {
	entra, dir := azblobtest.StartEntra(t, server.CA), t.TempDir()
	certificate, federated := clientCertificate(t, dir), write(t, dir, "federated", "token-of-the-pod")
	write(t, dir, "az", fmt.Sprintf("#!/bin/sh\necho '{\"accessToken\": %q, \"expires_on\": 4102444800}'\n", azblobtest.Token))
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	t.Setenv("IDENTITY_ENDPOINT", entra.URL+"/managed")
	t.Setenv("AZCOPY_ACTIVE_DIRECTORY_ENDPOINT", entra.URL)

	sas, at := azblobtest.SAS(t, "rcwl", time.Now().Add(time.Hour)), server.Endpoint+"/"+azblobtest.Account
	const wrongKey, application = "AZURE_STORAGE_KEY=d3Jvbmc=", "tenant-id=" + azblobtest.Tenant + " client-id=app"
	sdk := "AZURE_AUTHORITY_HOST=" + entra.URL + " AZURE_CLIENT_ID=app AZURE_TENANT_ID=" + azblobtest.Tenant + " "
	azcopy := wrongKey + " AZCOPY_AUTO_LOGIN_TYPE=spn AZCOPY_SPA_APPLICATION_ID=app AZCOPY_TENANT_ID=" + azblobtest.Tenant + " "
	const assertion, secret = "client_assertion=ey", "client_secret=" + azblobtest.ClientSecret

	for _, c := range []struct{ name, settings, env, given, asked string }{
		{name: "key", env: "AZURE_STORAGE_KEY=" + azblobtest.Key},
		{name: "SAS", env: "AZURE_STORAGE_SAS_TOKEN=?" + sas},
		{name: "SAS in a URL", settings: "auth=sas", env: wrongKey + " AZURE_STORAGE_SAS_TOKEN=" + at + "?" + sas},
		{name: "connection string", env: wrongKey + " AZURE_STORAGE_CONNECTION_STRING=AccountName=account;AccountKey=" + azblobtest.Key},
		{
			name: "connection string with a SAS",
			env:  wrongKey + " AZURE_STORAGE_CONNECTION_STRING=BlobEndpoint=" + at + ";SharedAccessSignature=" + sas,
		},
		{name: "secret", env: sdk + "AZURE_CLIENT_SECRET=" + azblobtest.ClientSecret, asked: secret},
		{name: "certificate", env: sdk + "AZURE_CLIENT_CERTIFICATE_PATH=" + certificate, asked: assertion},
		{name: "certificate in base64", env: sdk + "AZURE_CLIENT_CERTIFICATE_PATH=" + certificate + ".b64", asked: assertion},
		{name: "workload identity", env: sdk + "AZURE_FEDERATED_TOKEN_FILE=" + federated, asked: "client_assertion=token-of-the-pod"},
		{name: "managed identity", settings: "auth=managed", env: wrongKey},
		{name: "user-assigned identity", settings: "auth=managed client-id=user" + rand.Text(), asked: "client_id=user"},
		{name: "az", env: wrongKey + " AZURE_STORAGE_AUTH_MODE=login"},
		{name: "azcopy with a secret", env: azcopy + "AZCOPY_SPA_CLIENT_SECRET=" + azblobtest.ClientSecret, asked: secret},
		{
			name:  "azcopy with PKCS 12",
			env:   azcopy + "AZCOPY_SPA_CERT_PASSWORD=word AZCOPY_SPA_CERT_PATH=" + certificate + ".pfx",
			asked: assertion,
		},
		{name: "azcopy with an identity", env: "AZCOPY_AUTO_LOGIN_TYPE=MSI AZCOPY_MSI_RESOURCE_STRING=id" + rand.Text(), asked: "res_id=id"},
		{name: "given key", env: azcopy, given: "accountKey=" + azblobtest.Key},
		{name: "given SAS", env: wrongKey, given: "sasToken=" + sas},
		{name: "given connection string", env: wrongKey, given: "connectionString=BlobEndpoint=" + at + ";AccountKey=" + azblobtest.Key},
		{name: "given secret", settings: application, env: wrongKey, given: "clientSecret=" + azblobtest.ClientSecret, asked: secret},
		{name: "given certificate", settings: application, env: wrongKey, given: "clientCertificateFile=" + certificate, asked: assertion},
	} {
		t.Run(c.name, func(t *testing.T) {
			setenv(t, strings.Fields(c.env)...)
			var given map[string]string
			if name, value, ok := strings.Cut(c.given, "="); ok {
				given = map[string]string{name: value}
			}

			s, err := azblob.Open(server.URL(newPrefix(), strings.Fields(c.settings)...), given)
			if err != nil {
				t.Fatal(err)
			}

			put(t, s, content[:100])
			holds(t, s, content[:100])
			if asked := entra.Asked().Encode(); !strings.Contains(asked, c.asked) {
				t.Errorf("the token was requested with %s, want %s", asked, c.asked)
			}
		})
	}
}

func refusedLogins(t *testing.T, server *azblobtest.Server) {
	t.Setenv("AZURE_AUTHORITY_HOST", azblobtest.StartEntra(t, server.CA).URL)
	for want, variable := range map[string]string{
		"check the account, and its key or SAS":        "AZURE_STORAGE_KEY=hunter22",
		"the SAS has expired at ":                      "AZURE_STORAGE_SAS_TOKEN=" + azblobtest.SAS(t, "rcwl", time.Now().Add(-time.Hour)),
		"these credentials lack a required permission": "AZURE_STORAGE_SAS_TOKEN=" + azblobtest.SAS(t, "rl", time.Now().Add(time.Hour)),

		"no token for auth=secret: AADSTS7000215: Invalid client secret provided. (HTTP status 401)": "AZURE_CLIENT_SECRET=hunter2",
	} {
		setenv(t, "AZURE_STORAGE_SAS_TOKEN=", "AZURE_CLIENT_SECRET=", variable)
		s := open(t, server.URL(newPrefix(), "tenant-id="+azblobtest.Tenant, "client-id=app"))
		fails(t, s.Put(t.Context(), "object", strings.NewReader("content")), storage.ErrUnavailable, want)
	}
}

// clientCertificate writes a certificate with its RSA key as PEM, and beside it as base64 of that, and as PKCS #12.
func clientCertificate(t *testing.T, dir string) string {
	t.Helper()
	need.Programs(t, "openssl")
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}

	both := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})...)
	name := write(t, dir, "client", string(both))
	write(t, dir, "client.b64", base64.StdEncoding.EncodeToString(both))

	export := exec.Command("openssl", "pkcs12", "-export", "-in", name, "-out", name+".pfx", "-passout", "pass:word",
		"-keypbe", "PBE-SHA1-3DES", "-certpbe", "PBE-SHA1-3DES", "-macalg", "sha1")
	if out, err := export.CombinedOutput(); err != nil {
		t.Fatalf("openssl: %v\n%s", err, out)
	}
	return name
}

func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	name = filepath.Join(dir, name)
	if err := os.WriteFile(name, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return name
}
