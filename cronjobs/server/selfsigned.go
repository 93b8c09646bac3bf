package server

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"os"
	"sync"
	"time"
)

const (
	// selfSignedLifetime is how long a self-signed certificate is valid.
	selfSignedLifetime = 365 * 24 * time.Hour

	// selfSignedRenewal is how long before expiry the daemon replaces its self-signed certificate.
	selfSignedRenewal = 30 * 24 * time.Hour

	// clockSkew is how far a client's clock may be behind. The certificate is backdated by this amount.
	clockSkew = time.Hour
)

// selfSigned holds a self-signed certificate in memory. The certificate's fingerprint is logged, so that users can verify it.
type selfSigned struct {
	listen string
	now    func() time.Time
	log    *slog.Logger

	mu   sync.Mutex
	cert *tls.Certificate
}

// certificate returns the current certificate. It creates a new certificate on first use and shortly before expiry.
func (s *selfSigned) certificate() (*tls.Certificate, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := s.now()
	if s.cert != nil && now.Before(s.cert.Leaf.NotAfter.Add(-selfSignedRenewal)) {
		return s.cert, nil
	}

	cert, err := makeCertificate(s.listen, now)
	if err != nil {
		return nil, fmt.Errorf("make a certificate: %w", err)
	}
	s.cert = cert

	sum := sha256.Sum256(cert.Certificate[0])
	s.log.Info("serving with a new self-signed certificate", "sha256", hex.EncodeToString(sum[:]), "until", cert.Leaf.NotAfter)
	return cert, nil
}

func makeCertificate(listen string, now time.Time) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, err
	}

	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: "etcdha"},
		NotBefore: now.Add(-clockSkew), NotAfter: now.Add(selfSignedLifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
		DNSNames:              []string{"localhost"},
		IPAddresses:           []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
	}
	if name, err := os.Hostname(); err == nil && name != "localhost" {
		template.DNSNames = append(template.DNSNames, name)
	}
	if host, _, err := net.SplitHostPort(listen); err == nil {
		if ip := net.ParseIP(host); ip != nil && !ip.IsUnspecified() && !ip.IsLoopback() {
			template.IPAddresses = append(template.IPAddresses, ip)
		}
	}

	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}
