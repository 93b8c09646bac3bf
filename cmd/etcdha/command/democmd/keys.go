package democmd

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"errors"
	"os"
	"path/filepath"

	"k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/keyutil"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
)

// writeKubernetesKeys creates a directory with the CA and the service account key that belong to the demo's Kubernetes objects.
// The backups include these files, as they do on a control-plane node.
func writeKubernetesKeys(dir string) error {
	signer, err := ecdsa.GenerateKey(elliptic.P256(), cmdline.Random)
	if err != nil {
		return err
	}
	ca, err := cert.NewSelfSignedCACert(cert.Config{CommonName: "kubernetes"}, signer)
	if err != nil {
		return err
	}

	caCert, certErr := cert.EncodeCertificates(ca)
	caKey, keyErr := keyutil.MarshalPrivateKeyToPEM(signer)
	accountKey, accountErr := keyutil.MakeEllipticPrivateKeyPEM()
	if err := errors.Join(certErr, keyErr, accountErr); err != nil {
		return err
	}

	return errors.Join(
		os.Mkdir(dir, 0o700),
		os.WriteFile(filepath.Join(dir, "ca.crt"), caCert, 0o600),
		os.WriteFile(filepath.Join(dir, "ca.key"), caKey, 0o600),
		os.WriteFile(filepath.Join(dir, "sa.key"), accountKey, 0o600),
	)
}
