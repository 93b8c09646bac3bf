// Package azblobtest runs Azurite, Microsoft's emulator of Azure Storage, for tests. It also imitates the services that
// hand out tokens, which Azurite does not have.
package azblobtest

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/sas"

	"github.com/etcdha/etcdha/internal/testing/faultproxy"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/tied"
)

// Account and Container exist on every server.
const (
	Account   = "account"
	Container = "backups"
)

// Key is the same for all servers of a process, because parallel tests share one environment.
var Key = base64.StdEncoding.EncodeToString([]byte(rand.Text()))

// Setenv gives the test process the [Key], and hides the Azure settings of the user who runs the test. A request for
// a managed identity goes to a closed port of this host, and not to a metadata service. Call it in TestMain.
func Setenv() {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); ofAzure.MatchString(name) {
			_ = os.Unsetenv(name)
		}
	}
	for name, value := range map[string]string{
		"AZURE_STORAGE_KEY": Key,
		"IDENTITY_ENDPOINT": "http://127.0.0.1:1",
		"IDENTITY_HEADER":   identityHeader,
	} {
		_ = os.Setenv(name, value) // fails only for an invalid name
	}
}

var ofAzure = regexp.MustCompile(`^(AZURE|AZCOPY|IDENTITY|IMDS|MSI|MSAL)_`)

// Server is an Azurite on 127.0.0.1, with its own TLS certificate. It stops when the test ends or is killed.
type Server struct {
	Endpoint string      // https://127.0.0.1:port
	CA       *pkitest.CA // of the server and of its proxies; the server keeps its data in the same directory

	cert tls.Certificate
}

var listens = regexp.MustCompile(`listens on (https://\S+)\s`)

// Start runs the azurite-blob at path, and creates the [Container].
func Start(t testing.TB, path string) *Server {
	t.Helper()
	s := &Server{CA: pkitest.New(t)}
	s.cert = s.CA.Pair(t, "server")
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()

	cmd := exec.Command(path, "--blobHost", "127.0.0.1", "--blobPort", "0", "--location", s.CA.Dir, "--disableTelemetry", "--silent",
		"--oauth", "basic", "--cert", filepath.Join(s.CA.Dir, "server.crt"), "--key", filepath.Join(s.CA.Dir, "server.key"))
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "AZURITE_ACCOUNTS="+Account+":"+Key), log, log
	ended, err := tied.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); <-ended })

	s.Endpoint = endpointIn(t, log.Name(), ended)
	if _, err := s.Client(t).Create(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	return s
}

// endpointIn waits until the log of a server has its address.
func endpointIn(t testing.TB, log string, ended <-chan struct{}) string {
	t.Helper()
	var found [][]byte
	wait.Until(t, "Azurite listens", func(context.Context) error {
		select {
		case <-ended:
			said, _ := os.ReadFile(log)
			return wait.Final(fmt.Errorf("it has ended:\n%s", said))
		default:
		}
		said, _ := os.ReadFile(log)
		found = listens.FindSubmatch(said)
		return wait.That(found != nil, "its log has no address:\n%s", said)
	})
	return string(found[1])
}

func (s *Server) transport() *http.Transport {
	return &http.Transport{TLSClientConfig: &tls.Config{RootCAs: s.CA.Pool, MinVersion: tls.VersionTLS12}, DisableCompression: true}
}

// URL returns the URL of a store in the [Container]. settings are name=value pairs for its query.
func (s *Server) URL(prefix string, settings ...string) string {
	query := url.Values{"endpoint": {s.Endpoint + "/" + Account}, "ca-file": {s.CA.File}}
	for _, pair := range settings {
		name, value, _ := strings.Cut(pair, "=")
		query.Set(name, value)
	}
	return fmt.Sprintf("azblob://%s/%s?%s", Container, prefix, query.Encode())
}

// NewProxy starts a proxy that causes faults, and returns the server as it is reached through it.
func (s *Server) NewProxy(t testing.TB) (*faultproxy.Proxy, *Server) {
	t.Helper()
	proxy, behind := faultproxy.Start(t, s.Endpoint, s.transport(), s.cert), *s
	behind.Endpoint = proxy.Endpoint
	return proxy, &behind
}

func sharedKey(t testing.TB) *container.SharedKeyCredential {
	t.Helper()
	key, err := container.NewSharedKeyCredential(Account, Key)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// version is the newest API version of Azurite.
const version = "2025-11-05"

type versioned struct{}

func (versioned) Do(r *policy.Request) (*http.Response, error) {
	r.Raw().Header["x-ms-version"] = []string{version} //nolint:staticcheck // the SDK has set it in lower case
	return r.Next()
}

// Client returns a client of the SDK for the [Container], to check what a store did.
func (s *Server) Client(t testing.TB) *container.Client {
	t.Helper()
	transport := s.transport()
	transport.DisableKeepAlives = true
	client, err := container.NewClientWithSharedKeyCredential(s.Endpoint+"/"+Account+"/"+Container, sharedKey(t), &container.ClientOptions{
		ClientOptions: azcore.ClientOptions{Transport: &http.Client{Transport: transport}, PerCallPolicies: []policy.Policy{versioned{}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// SAS returns a shared access signature for the [Container], with permissions such as "rl".
func SAS(t testing.TB, permissions string, expiry time.Time) string {
	t.Helper()
	signed, err := sas.BlobSignatureValues{
		Version:       version,
		ContainerName: Container,
		Permissions:   permissions,
		ExpiryTime:    expiry,
	}.SignWithSharedKey(sharedKey(t))
	if err != nil {
		t.Fatal(err)
	}
	return signed.Encode()
}

// Put creates or replaces a blob, as another tool would.
func (s *Server) Put(t testing.TB, name string, content []byte) {
	t.Helper()
	if _, err := s.Client(t).NewBlockBlobClient(name).Upload(t.Context(), streaming.NopCloser(bytes.NewReader(content)), nil); err != nil {
		t.Fatal(err)
	}
}

// Blobs returns the names of the blobs below a prefix, without it.
func (s *Server) Blobs(t testing.TB, prefix string) []string {
	t.Helper()
	return s.list(t, prefix, container.ListBlobsInclude{})
}

// Uploads is like Blobs, for the names that have only uncommitted blocks.
func (s *Server) Uploads(t testing.TB, prefix string) []string {
	t.Helper()
	all, blobs := s.list(t, prefix, container.ListBlobsInclude{UncommittedBlobs: true}), s.Blobs(t, prefix)
	return slices.DeleteFunc(all, func(name string) bool { return slices.Contains(blobs, name) })
}

func (s *Server) list(t testing.TB, prefix string, include container.ListBlobsInclude) (names []string) {
	t.Helper()
	prefix += "/"
	for pages := s.Client(t).NewListBlobsFlatPager(&container.ListBlobsFlatOptions{Prefix: &prefix, Include: include}); pages.More(); {
		page, err := pages.NextPage(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, blob := range page.Segment.BlobItems {
			names = append(names, strings.TrimPrefix(*blob.Name, prefix))
		}
	}
	return names
}
