package throwaway

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"

	"sigs.k8s.io/yaml"
)

const (
	caCert     = "ca.crt"
	memberCert = "member.crt"
	memberKey  = "member.key"
	clientCert = "client.crt"
	clientKey  = "client.key"
	adminCert  = "admin.crt" // for the Kubernetes API
	adminKey   = "admin.key"
)

// The Raft timeouts are half of etcd's defaults. Elections are fast, and still work on a busy machine.
const (
	heartbeatMillis = 50
	electionMillis  = 10 * heartbeatMillis
)

// bcryptCost is the lowest cost that bcrypt accepts. Higher costs make logins slow, and a temporary cluster needs no
// protection against password guessing.
const bcryptCost = 4

// writeConfig writes the etcd configuration file of a member. state and initialCluster are the values of the etcd flags
// initial-cluster-state and initial-cluster.
//
// fsync is off unless Options.Sync is set, because the data is removed when the process ends.
func (c *Cluster) writeConfig(m *Server, state, initialCluster string) error {
	security := map[string]any{
		"cert-file":        filepath.Join(c.Dir, memberCert),
		"key-file":         filepath.Join(c.Dir, memberKey),
		"trusted-ca-file":  filepath.Join(c.Dir, caCert),
		"client-cert-auth": true,
	}

	data, err := yaml.Marshal(map[string]any{
		"name":                        m.Name,
		"data-dir":                    m.DataDir,
		"listen-client-urls":          m.ClientURL,
		"advertise-client-urls":       m.ClientURL,
		"listen-peer-urls":            m.listenPeer,
		"initial-advertise-peer-urls": m.PeerURL,
		"initial-cluster":             initialCluster,
		"initial-cluster-token":       c.options.Token,
		"initial-cluster-state":       state,
		"client-transport-security":   security,
		"peer-transport-security":     security,
		"quota-backend-bytes":         c.options.Quota,
		"heartbeat-interval":          heartbeatMillis,
		"election-timeout":            electionMillis,
		"unsafe-no-fsync":             !c.options.Sync,
		"bcrypt-cost":                 bcryptCost,
		"enable-grpc-gateway":         false,
		"logger":                      "zap",
		"log-outputs":                 []string{"stderr"},
	})
	if err != nil {
		return err
	}
	return os.WriteFile(m.config, data, 0o600)
}

// defaultValidity is the default lifetime of the certificates. It is longer than any rehearsal.
const defaultValidity = 7 * 24 * time.Hour

// writeCertificates creates a CA, and certificates for the members and the clients. The key of the CA is not stored.
//
// The etcd client certificate has the name root, because that user has all permissions if the snapshot has authentication
// enabled. The admin certificate has the group system:masters, which has all permissions in Kubernetes.
func writeCertificates(dir string, now time.Time, validFor time.Duration) error {
	caKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	ca := certificate("etcdha throwaway CA", now, validFor)
	ca.IsCA = true
	ca.BasicConstraintsValid = true
	ca.KeyUsage = x509.KeyUsageCertSign
	der, err := x509.CreateCertificate(rand.Reader, ca, ca, caKey.Public(), caKey)
	if err != nil {
		return err
	}
	if err := writePEM(filepath.Join(dir, caCert), "CERTIFICATE", der); err != nil {
		return err
	}

	for _, c := range []struct {
		name, cert, key string
		groups          []string
	}{
		{"member", memberCert, memberKey, nil},
		{"root", clientCert, clientKey, nil},
		{"admin", adminCert, adminKey, []string{"system:masters"}},
	} {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			return err
		}

		template := certificate(c.name, now, validFor)
		template.Subject.Organization = c.groups
		template.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1), net.ParseIP(PeerAddress)}
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}
		template.KeyUsage = x509.KeyUsageDigitalSignature

		der, err := x509.CreateCertificate(rand.Reader, template, ca, key.Public(), caKey)
		if err != nil {
			return err
		}
		private, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			return err
		}

		if err := writePEM(filepath.Join(dir, c.cert), "CERTIFICATE", der); err != nil {
			return err
		}
		if err := writePEM(filepath.Join(dir, c.key), "PRIVATE KEY", private); err != nil {
			return err
		}
	}
	return nil
}

func certificate(name string, now time.Time, validFor time.Duration) *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes([]byte(rand.Text()[:16])),
		Subject:      pkix.Name{CommonName: name},
		NotBefore:    now.Add(-time.Hour), // the clocks of child processes may differ a little
		NotAfter:     now.Add(validFor),
	}
}

func writePEM(file, kind string, der []byte) error {
	return os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600)
}
