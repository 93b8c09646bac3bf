package throwaway

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/textfile"
)

// APIServer is a kube-apiserver that stores its data in a throwaway cluster. It listens on loopback, and requires client
// certificates.
//
// It connects only to the etcd members, because the restored webhooks and aggregated APIs may point to a live cluster.
// Admission webhooks are disabled, and all other requests to a webhook or aggregated API fail.
type APIServer struct {
	URL        string
	Kubeconfig string // the path of a kubeconfig with administrator rights
	LogFile    string

	process *process
	client  *http.Client
}

// apiserverFlags are the kube-apiserver flags that are the same for every cluster.
var apiserverFlags = []string{
	"--bind-address=127.0.0.1",
	"--advertise-address=" + PeerAddress, // required, but unused because the endpoint reconciler is off
	"--endpoint-reconciler-type=none",
	"--anonymous-auth=false",
	"--authorization-mode=RBAC",
	"--disable-admission-plugins=MutatingAdmissionWebhook,ValidatingAdmissionWebhook",
	"--service-account-issuer=https://kubernetes.default.svc",
	"--runtime-config=api/all=true", // the snapshot may come from a cluster with non-default APIs
	"--etcd-compaction-interval=0",  // no compaction, so that the snapshot's revision stays readable
	"--watch-cache=false",           // the cache would hold all objects in memory
}

// StartAPIServer starts a kube-apiserver for a running cluster, and waits until it serves requests. It appends the flags to
// command. [Cluster.Close] stops the kube-apiserver.
//
// The kube-apiserver may not be ready yet when StartAPIServer returns. For example, its informers never become ready if it
// cannot read one of the Secrets.
func (c *Cluster) StartAPIServer(ctx context.Context, command []string) error {
	dir := filepath.Join(c.Dir, "kube-apiserver")
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	ports, err := c.freePorts(1)
	if err != nil {
		return err
	}

	a := &APIServer{
		URL:        fmt.Sprintf("https://127.0.0.1:%d", ports[0]),
		Kubeconfig: filepath.Join(dir, "kubeconfig"),
		LogFile:    filepath.Join(dir, "kube-apiserver.log"),
	}
	if err := c.writeAPIServerFiles(a, dir); err != nil {
		return err
	}
	a.client, err = c.adminClient()
	if err != nil {
		return err
	}

	log, err := os.OpenFile(a.LogFile, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()

	a.process, err = start(slices.Concat(command, apiserverFlags, c.apiserverFlags(dir, ports[0])), nil, log)
	if err != nil {
		return &hostError{fmt.Errorf("start kube-apiserver: %w", err)}
	}
	c.APIServer = a

	return a.wait(ctx, "/readyz?exclude=informer-sync")
}

func (c *Cluster) apiserverFlags(dir string, port int) []string {
	cert := filepath.Join(c.Dir, memberCert)
	key := filepath.Join(c.Dir, memberKey)
	return []string{
		fmt.Sprintf("--secure-port=%d", port),
		"--cert-dir=" + dir,
		"--tls-cert-file=" + cert,
		"--tls-private-key-file=" + key,
		"--client-ca-file=" + c.config.CACert,
		"--service-account-key-file=" + cert, // only the certificate's public key is used
		"--service-account-signing-key-file=" + key,
		"--egress-selector-config-file=" + filepath.Join(dir, egressConfig),
		"--etcd-servers=" + strings.Join(c.config.Endpoints, ","),
		"--etcd-cafile=" + c.config.CACert,
		"--etcd-certfile=" + c.config.Cert,
		"--etcd-keyfile=" + c.config.Key,
	}
}

const egressConfig = "egress.yaml"

// writeAPIServerFiles writes a kubeconfig and an egress configuration. The egress configuration routes all requests for
// webhooks and aggregated APIs to a socket that does not exist.
func (c *Cluster) writeAPIServerFiles(a *APIServer, dir string) error {
	nowhere := map[string]any{
		"proxyProtocol": "HTTPConnect",
		"transport":     map[string]any{"uds": map[string]any{"udsName": filepath.Join(dir, "nowhere")}},
	}
	named := func(kind string, content map[string]any) []any {
		return []any{map[string]any{"name": "throwaway", kind: content}}
	}

	files := map[string]map[string]any{
		filepath.Join(dir, egressConfig): {
			"apiVersion": "apiserver.k8s.io/v1beta1", "kind": "EgressSelectorConfiguration",
			"egressSelections": []any{
				map[string]any{"name": "cluster", "connection": nowhere},
				map[string]any{"name": "controlplane", "connection": nowhere},
			},
		},
		a.Kubeconfig: {
			"apiVersion": "v1", "kind": "Config", "current-context": "throwaway",
			"clusters": named("cluster", map[string]any{"server": a.URL, "certificate-authority": "../" + caCert}), // a relative path
			"users": named("user", map[string]any{
				"client-certificate": "../" + adminCert, "client-key": "../" + adminKey,
			}),
			"contexts": named("context", map[string]any{"cluster": "throwaway", "user": "throwaway"}),
		},
	}

	for file, content := range files {
		data, err := yaml.Marshal(content)
		if err == nil {
			err = os.WriteFile(file, data, 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// adminClient returns an HTTP client that has administrator rights on the kube-apiserver.
func (c *Cluster) adminClient() (*http.Client, error) {
	pair, err := textfile.KeyPair(filepath.Join(c.Dir, adminCert), filepath.Join(c.Dir, adminKey))
	if err != nil {
		return nil, err
	}

	ca, err := textfile.Read(c.config.CACert)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)

	return &http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12},
	}}, nil
}

// WaitReady waits until the kube-apiserver passes all of its readiness checks.
func (a *APIServer) WaitReady(ctx context.Context) error { return a.wait(ctx, "/readyz") }

// wait polls path until the kube-apiserver answers with status 200.
func (a *APIServer) wait(ctx context.Context, path string) error {
	for {
		err := a.request(ctx, path, func(io.Reader) error { return nil })
		if err == nil {
			return nil
		}
		if a.process.exited() {
			// kube-apiserver does not validate etcd's data at startup, so the data cannot have caused the exit. The cause
			// must be on this host: the binary, the flags, or the files that the flags name.
			return &hostError{fmt.Errorf("it has exited: %s", lastLine(a.LogFile))}
		}

		select {
		case <-ctx.Done():
			return fmt.Errorf("kube-apiserver did not become ready: %w (last check: %w)", ctx.Err(), err)
		case <-time.After(pollInterval):
		}
	}
}

// apiTimeout is the longest time that kube-apiserver spends on a request.
const apiTimeout = time.Minute

// Get reads an object or a list from the Kubernetes API. A list contains only the metadata of its items. If the
// kube-apiserver does not answer, the error is [ErrHost], because that failure says nothing about the data.
func (a *APIServer) Get(ctx context.Context, path string, into any) error {
	err := a.request(ctx, path, func(r io.Reader) error { return json.NewDecoder(r).Decode(into) })
	if _, answered := errors.AsType[*StatusError](err); err != nil && !answered {
		if a.process.exited() {
			err = fmt.Errorf("%w; the kube-apiserver process has exited: %s", err, lastLine(a.LogFile))
		}
		return &hostError{fmt.Errorf("kube-apiserver does not answer: %w", err)}
	}
	return err
}

// StatusError is an error response from kube-apiserver.
type StatusError struct {
	Code    int    `json:"code"` // the HTTP status code
	Message string `json:"message"`
}

func (e *StatusError) Error() string { return e.Message }

// request sends a GET request, and passes the body of a successful response to read. Any other response is a
// [*StatusError].
func (a *APIServer) request(ctx context.Context, path string, read func(io.Reader) error) error {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, a.URL+path, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Accept", "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json")

	resp, err := a.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		return read(resp.Body)
	}

	body, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	status := &StatusError{Code: resp.StatusCode}
	decodeErr := json.Unmarshal(body, status)
	if decodeErr != nil || status.Message == "" {
		status.Message = resp.Status + ": " + failedChecks(string(body))
	}
	return errors.Join(err, status)
}

// failedChecks extracts the failed checks from a /readyz response. It returns the whole response if no check has failed.
func failedChecks(body string) string {
	failed := slices.DeleteFunc(strings.Split(body, "\n"), func(line string) bool { return !strings.HasPrefix(line, "[-]") })
	if len(failed) == 0 {
		return strings.TrimSpace(body)
	}
	return strings.Join(failed, ", ")
}
