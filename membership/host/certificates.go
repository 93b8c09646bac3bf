package host

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership"
)

// CheckNewMember returns an error if the certificates on this host would not let an etcd join the member at peerURL.
// A peer that cannot be reached is not an error.
func CheckNewMember(ctx context.Context, setup *etcdflags.Setup, peerURL string) error {
	if err := checkCertificates(setup); err != nil {
		return err
	}

	client := tlsFiles(setup, "peer-")
	outgoing := tlsFiles(setup, "peer-client-")
	client.Cert = cmp.Or(outgoing.Cert, client.Cert)
	client.Key = cmp.Or(outgoing.Key, client.Key)
	if client.Cert == "" || client.CACert == "" || IsNotHTTPS(peerURL) {
		return nil
	}

	err := handshake(ctx, client, strings.TrimPrefix(peerURL, "https://"))
	if _, is := errors.AsType[x509.UnknownAuthorityError](err); is {
		return fail.WithHint(fmt.Errorf("%s is not the CA used by the member at %s", client.CACert, peerURL), certificateHint)
	}
	if alert, is := errors.AsType[*net.OpError](err); is && alert.Op == "remote error" { // crypto/tls reports a TLS alert this way
		return fail.WithHint(fmt.Errorf("the member at %s rejects the certificate %s: %w", peerURL, client.Cert, alert), certificateHint)
	}
	return nil
}

// handshake connects to a peer and waits for a response. The wait is needed with TLS 1.3, where a server rejects a
// certificate only after the client has finished its handshake.
func handshake(ctx context.Context, client etcdclient.Config, address string) error {
	security, err := client.TLS()
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, membership.AnswerTimeout)
	defer cancel()

	conn, err := (&tls.Dialer{Config: security}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })

	_, _ = conn.Write([]byte("GET /version HTTP/1.0\r\n\r\n")) // if the write fails, Read reports why
	_, err = conn.Read(make([]byte, 1))
	return err
}

const certificateHint = "install certificates for this host that are signed by the cluster's CA, and repeat the command"

// tlsFiles returns the host paths of the CA, certificate and key files that etcd's flags name. prefix selects the flags:
// for example, "peer-" selects --peer-cert-file. A path is "" if it is unknown.
func tlsFiles(setup *etcdflags.Setup, prefix string) etcdclient.Config {
	file := func(name string) string { return setup.OnHost(setup.Value(prefix + name)) }
	files := etcdclient.Config{CACert: file("trusted-ca-file")}
	if cert, key := file("cert-file"), file("key-file"); cert != "" && key != "" {
		files.Cert, files.Key = cert, key
	}
	return files
}

// checkCertificates returns an error if a certificate, key or CA of an etcd cannot be read, or is not valid for its URLs.
func checkCertificates(setup *etcdflags.Setup) error {
	err := checkListener(setup, "", "advertise-client-urls")
	if err == nil {
		err = checkListener(setup, "peer-", "initial-advertise-peer-urls")
	}
	return fail.WithHint(err, certificateHint)
}

func checkListener(setup *etcdflags.Setup, prefix, urlFlag string) error {
	files := tlsFiles(setup, prefix)
	urls := slices.DeleteFunc(etcdflags.Values(setup.Flags, urlFlag), IsNotHTTPS)
	if files.Cert == "" || len(urls) == 0 {
		return nil
	}

	pair, err := textfile.KeyPair(files.Cert, files.Key)
	if err != nil {
		return fmt.Errorf("cannot load the certificate %s and its private key: %w", files.Cert, err)
	}

	if files.CACert != "" && !HasContent(files.CACert) {
		return fmt.Errorf("the CA %s is missing", files.CACert)
	}
	if fault, _ := CertificateFault(pair.Leaf, urls); fault != "" {
		return fmt.Errorf("%s %s", files.Cert, fault)
	}
	return nil
}

// CertificateFault returns why a certificate is invalid, or "" if it is valid. The certificate must be current, and
// must match at least one of the HTTPS URLs. Loopback URLs are ignored.
func CertificateFault(cert *x509.Certificate, urls []string) (fault string, expired bool) {
	isExempt := func(url string) bool { return IsNotHTTPS(url) || etcdclient.OnLoopback(url) }
	hosts := etcdclient.Hosts(slices.DeleteFunc(slices.Clone(urls), isExempt)...)
	if len(hosts) > 0 && !slices.ContainsFunc(hosts, func(name string) bool { return cert.VerifyHostname(name) == nil }) {
		return "was issued for another host: " + cert.VerifyHostname(hosts[0]).Error(), false
	}

	switch now := time.Now(); { //nolint:forbidigo // TLS uses this clock
	case now.After(cert.NotAfter):
		return "expired on " + cert.NotAfter.Format(time.RFC3339), true
	case now.Before(cert.NotBefore):
		from := cert.NotBefore.Format(time.RFC3339)
		return "is not valid before " + from + ", but the current time is " + now.UTC().Format(time.RFC3339), false
	}
	return "", false
}
