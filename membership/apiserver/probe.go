package apiserver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdha/etcdha/internal/anonymous"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

const (
	// probeTimeout limits one readiness request. It exceeds the 2 s that the apiserver's own check waits for etcd.
	probeTimeout = 5 * time.Second

	// maxReadyzSize is the size limit for a /readyz response, in bytes. An apiserver's list of checks is smaller.
	maxReadyzSize = 64 << 10

	// etcdPassed is the line in a /readyz response that shows a passed etcd check.
	etcdPassed = "[+]etcd ok"

	// defaultCertDir is where an apiserver stores its self-signed certificate if --tls-cert-file is not set.
	defaultCertDir = "/var/run/kubernetes"
)

// NewProber returns a prober that verifies apiservers with the certificates named in f.
//
// The local apiserver, at [OwnAddress], must present the certificate in --tls-cert-file, or a certificate that chains
// to --tls-cert-file or --client-ca-file. Every other apiserver must present a certificate for its address, signed by a
// CA in --client-ca-file, --kubelet-certificate-authority, --tls-cert-file or the system pool.
//
// The prober presents --kubelet-client-certificate if that flag is set, because anonymous requests may be disabled. All
// files are read again for each request.
func NewProber(f *etcdservers.File) Prober { return &prober{file: f, own: OwnAddress(f)} }

type prober struct {
	file *etcdservers.File
	own  string
}

// Ready implements [Prober].
func (p *prober) Ready(ctx context.Context, address string) error {
	config, err := p.tlsConfig(address)
	if err != nil {
		return err
	}
	client, err := p.clientCertificate()
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	// Try the client certificate first, and fall back to an anonymous request.
	if client != nil {
		certified := config.Clone()
		certified.Certificates = []tls.Certificate{*client}
		if err := getReadyz(ctx, address, certified); !errors.Is(err, errNotAllowed) {
			return err
		}
	}
	return getReadyz(ctx, address, config)
}

// errNotAllowed means that the apiserver rejected the readiness request as unauthorized or forbidden.
var errNotAllowed = errors.New("not allowed to check the apiserver's readiness")

// noRedirect makes a client return redirects instead of following them.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// getReadyz requests an apiserver's /readyz and returns an error unless the apiserver is ready.
func getReadyz(ctx context.Context, address string, config *tls.Config) error {
	transport := &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}
	client := &http.Client{Transport: transport, CheckRedirect: noRedirect}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+"/readyz?verbose", nil)
	if err != nil {
		return fmt.Errorf("ask %s: %w", address, err)
	}

	response, err := client.Do(request)
	if err != nil {
		return requestError(address, errors.Unwrap(err)) // drop the *url.Error wrapper, which repeats the URL
	}
	defer response.Body.Close()

	body, err := io.ReadAll(io.LimitReader(response.Body, maxReadyzSize))
	if err != nil {
		return requestError(address, err)
	}
	return checkReadyz(address, response.StatusCode, string(body))
}

// requestError wraps the error of a request that got no response.
//
// A timeout or a refused or broken connection becomes [ErrNotReady], because kube-apiserver opens its port before it can respond
// and drops connections when it exits. A certificate or protocol error does not become ErrNotReady, because it indicates that a
// different server listens on the port.
func requestError(address string, err error) error {
	netErr, ok := errors.AsType[net.Error](err)
	isDown := ok && netErr.Timeout()
	for _, connErr := range []error{syscall.ECONNREFUSED, syscall.ECONNRESET, syscall.EPIPE, io.EOF, io.ErrUnexpectedEOF} {
		isDown = isDown || errors.Is(err, connErr)
	}

	err = fmt.Errorf("ask %s: %w", address, err)
	if isDown {
		return fail.As(ErrNotReady, err)
	}
	return err
}

// checkReadyz returns an error unless a /readyz response shows a ready apiserver with a passed etcd check.
func checkReadyz(address string, status int, body string) error {
	switch {
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return fail.WithHint(fmt.Errorf("ask %s: %w (status %d)", address, errNotAllowed, status),
			"etcdha authenticates with the certificate in the apiserver's --kubelet-client-certificate flag, if that flag is set. "+
				"If anonymous requests are disabled, make sure that the apiserver accepts this certificate from clients")
	case status == http.StatusOK && slices.Contains(lines(body), etcdPassed):
		return nil
	case status == http.StatusOK:
		return fmt.Errorf("%s is ready, but its readiness report does not include an etcd check", address)
	}

	if failed := anonymous.FailedChecks(body); len(failed) > 0 {
		return fail.As(ErrNotReady, fmt.Errorf("%s is not ready: %s failed", address, strings.Join(failed, ", ")))
	}

	err := fmt.Errorf("%s is not ready: status %d", address, status)
	if status >= http.StatusInternalServerError {
		return fail.As(ErrNotReady, err)
	}
	return err
}

func lines(text string) []string { return strings.Split(strings.ReplaceAll(text, "\r\n", "\n"), "\n") }

// tlsConfig returns the TLS settings that verify the apiserver at address.
func (p *prober) tlsConfig(address string) (*tls.Config, error) {
	serving, err := p.certificates(p.servingFile())
	if err != nil {
		return nil, err
	}

	roots := x509.NewCertPool()
	own := address == p.own
	if !own {
		if system, err := x509.SystemCertPool(); err == nil {
			roots = system
		}
	}

	for _, c := range serving {
		if c.IsCA || own {
			roots.AddCert(c)
		}
	}

	for _, flag := range []string{"--client-ca-file", "--kubelet-certificate-authority"} {
		cas, err := p.certificates(hostFile(p.file, flag))
		if err != nil {
			return nil, err
		}
		for _, c := range cas {
			roots.AddCert(c)
		}
	}

	config := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}
	if own {
		// The certificate may not cover the loopback address, so skip the standard verification. Instead, require the
		// configured serving certificate or a certificate signed by a trusted CA.
		config.InsecureSkipVerify = true
		config.VerifyConnection = func(s tls.ConnectionState) error { return verifyOwn(s, serving, roots) }
	}
	return config, nil
}

// verifyOwn returns an error unless the peer presents the local apiserver's serving certificate or a certificate that
// chains to roots.
func verifyOwn(s tls.ConnectionState, serving []*x509.Certificate, roots *x509.CertPool) error {
	chain := s.PeerCertificates
	if len(chain) == 0 {
		return errors.New("it shows no certificate")
	}
	if len(serving) > 0 && chain[0].Equal(serving[0]) {
		return nil
	}

	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates})
	return err
}

// servingFile returns the path of the apiserver's serving certificate, or "".
func (p *prober) servingFile() string {
	if name := hostFile(p.file, "--tls-cert-file"); name != "" {
		return name
	}

	dir, _ := p.file.Value("--cert-dir")
	if dir == "" {
		dir = defaultCertDir
	}

	name := p.file.HostPath(path.Join(dir, "apiserver.crt"))
	if _, err := os.Stat(name); err != nil {
		return "" // the certificate exists only inside the container
	}
	return name
}

// certificates reads the certificates in a PEM file. It returns nil if name is empty.
func (p *prober) certificates(name string) ([]*x509.Certificate, error) {
	if name == "" {
		return nil, nil
	}

	data, err := textfile.Read(name)
	if err != nil {
		return nil, fmt.Errorf("read certificate: %w", err)
	}

	all, err := textfile.ParseCertificates(data)
	if err != nil {
		return nil, fmt.Errorf("read certificate %s: %w", name, err)
	}
	return all, nil
}

// clientCertificate returns the certificate that the prober presents, or nil.
func (p *prober) clientCertificate() (*tls.Certificate, error) {
	cert := hostFile(p.file, "--kubelet-client-certificate")
	key := hostFile(p.file, "--kubelet-client-key")
	if cert == "" || key == "" {
		return nil, nil
	}

	pair, err := textfile.KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("load the certificate of --kubelet-client-certificate: %w", err)
	}
	return &pair, nil
}
