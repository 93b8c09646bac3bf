package bucket

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// Failure annotates the error of a request. It adds the hint unless it is empty, and marks the error as
// [fail.ErrPermanent] if isPermanent is true.
func Failure(err error, hint advice.Hint, isPermanent bool) error {
	if !hint.IsZero() {
		err = fail.WithHint(err, "%s", hint)
	}
	if isPermanent {
		err = fail.As(fail.ErrPermanent, err)
	}
	return err
}

// IsMisconfigured reports whether a connection failed because of wrong TLS settings. It returns false for an expired
// certificate: the certificate may be about to be renewed, or this host's clock may not be set yet.
func IsMisconfigured(err error) bool {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return false
	}
	_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return isUntrusted || errors.Is(err, http.ErrSchemeMismatch)
}
