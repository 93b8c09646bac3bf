package etcdclient

import (
	"crypto/x509"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
)

// refusedAsExpired is the failure reason when a server rejects a client certificate because of its validity period; see
// [Config.Diagnose].
const refusedAsExpired = "the client certificate has expired according to the server's clock"

// hostCommands returns the commands of the installer that set up this host. It passes cluster ID 0, because the ID is
// unknown without a connection.
var hostCommands = sync.OnceValue(func() installer.Commands { return etcdflags.OfHost("/").CommandsFor(0) })

const showClock advice.Command = "date -u"

// validityProblem explains why a certificate is outside its validity period.
type validityProblem struct {
	text       string
	hint       advice.Hint
	hasExpired bool // false means that the certificate is not valid yet
}

// validityPattern matches the message of crypto/x509 for a certificate outside its validity period. A pattern is needed,
// because gRPC passes on only the text of the error.
var validityPattern = regexp.MustCompile(`current time ([0-9TZ:+-]+) is (before|after) ([0-9TZ:+-]+)`)

func parseValidityProblem(text string) (p validityProblem, ok bool) {
	found := validityPattern.FindStringSubmatch(text)
	if found == nil {
		return validityProblem{}, false
	}

	if found[2] == "after" {
		return validityProblem{text: "expired on " + found[3], hint: hostCommands().RenewExpired(), hasExpired: true}, true
	}
	return validityProblem{
		text: fmt.Sprintf("is not valid before %s, but this host's clock says %s", found[3], found[1]),
		hint: advice.Hintf("compare the clocks of the hosts (%s); if this host's clock is right, "+
			"the certificate was issued on a host whose clock was ahead: renew the certificate", showClock),
	}, true
}

// validityProblemOf explains why a certificate is outside its validity period, using the same clock as crypto/tls. It returns false
// if the dates are valid.
func validityProblemOf(cert *x509.Certificate) (p validityProblem, ok bool) {
	_, err := cert.Verify(x509.VerifyOptions{Roots: x509.NewCertPool()}) // Verify checks the dates before the chain
	if invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err); !isInvalid || invalid.Reason != x509.Expired {
		return validityProblem{}, false
	}
	return parseValidityProblem(err.Error())
}

// OutOfDate says why a certificate is not valid now, such as "expired on 2026-12-22T22:12:20Z", or returns "".
func OutOfDate(cert *x509.Certificate) string {
	p, _ := validityProblemOf(cert)
	return p.text
}

// outOfDate returns an error if the client certificate or the CA is outside its validity period. The error names the file.
func (c Config) outOfDate(endpoint string, err error) error {
	for _, file := range []struct{ what, name string }{{"client certificate", c.Cert}, {"CA", c.CACert}} {
		if file.name == "" {
			continue
		}

		certs, _ := CertificatesIn(file.name) // read errors were reported when the client was created
		if file.name == c.Cert && len(certs) > 1 {
			certs = certs[:1] // the remaining certificates are the CA chain
		}

		// One valid certificate in the file is enough.
		var last validityProblem
		for _, cert := range certs {
			p, ok := validityProblemOf(cert)
			if !ok {
				// This certificate is valid, so the file is fine. A CA file often holds a renewed certificate next to the
				// expired one.
				last = validityProblem{}
				break
			}
			last = p
		}

		if last.hasExpired && file.name == c.CACert {
			last.hint = advice.Prose("kubeadm does not renew CAs: see docs/certificates.md#limits")
		}
		if last.text == "" {
			continue
		}

		named := withReason(endpoint, err, fmt.Sprintf("the %s %s %s", file.what, file.name, last.text), last.hint)
		if last.hasExpired {
			return fail.As(fail.ErrPermanent, named)
		}
		return named
	}
	return nil
}

// clocksDiffer builds the error for a client certificate that is valid by the local clock, but that the server rejects as expired.
func (c Config) clocksDiffer(endpoint string, err error) error {
	certs, readErr := CertificatesIn(c.Cert)
	if readErr != nil {
		return Explain(endpoint, err)
	}
	return withReason(endpoint, err, fmt.Sprintf("the server rejected the client certificate %s as expired, but it is valid from %s to %s",
		c.Cert, certs[0].NotBefore.Format(time.RFC3339), certs[0].NotAfter.Format(time.RFC3339)),
		advice.Hintf("compare the clocks of both hosts: %s", showClock))
}
