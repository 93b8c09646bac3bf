package textfile

import (
	"cmp"
	"crypto/x509"
)

// ParseCertificates returns the certificates in the content of a file, which may have any form that [FindPEM] reads.
// It skips keys and other blocks. If a certificate is malformed, it returns the others and an error.
func ParseCertificates(data []byte) (all []*x509.Certificate, firstErr error) {
	for _, block := range blocks(data) {
		if block.Type != Certificate {
			continue
		}

		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			firstErr = cmp.Or(firstErr, err)
			continue
		}
		all = append(all, cert)
	}
	return all, firstErr
}

// Certificates is like [ParseCertificates], but ignores malformed certificates.
func Certificates(data []byte) []*x509.Certificate {
	all, _ := ParseCertificates(data)
	return all
}
