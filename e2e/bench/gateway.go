package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/internal/tied"
)

const (
	bucket = "bench"
	region = "us-east-1" // default of versitygw
)

// gateway is the S3 server: a versitygw that keeps objects as files.
type gateway struct {
	endpoint string // https://127.0.0.1:port
	caFile   string
	keyFile  string
	dir      string // has a directory for each bucket

	accessKey, secretKey string
	cmd                  *exec.Cmd
	ended                <-chan struct{}
}

// startGateway returns when the server has its bucket.
func startGateway(ctx context.Context, o *options, dir string, canLock bool) (*gateway, error) {
	o.progress("starting versitygw")
	g := &gateway{
		caFile:    filepath.Join(dir, "s3.crt"),
		keyFile:   filepath.Join(dir, "s3.key"),
		dir:       filepath.Join(dir, "s3"),
		accessKey: "AK" + rand.Text()[:18],
		secretKey: rand.Text() + rand.Text(),
	}

	if err := writeCertificate(g.caFile, g.keyFile); err != nil {
		return nil, err
	}
	versions := filepath.Join(dir, "s3-versions")
	if err := errors.Join(os.Mkdir(g.dir, 0o700), os.Mkdir(versions, 0o700)); err != nil {
		return nil, err
	}

	ports, release, err := throwaway.FreePorts(1)
	if err != nil {
		return nil, err
	}
	defer release() // when the server listens
	address := fmt.Sprintf("127.0.0.1:%d", ports[0])
	g.endpoint = "https://" + address

	logFile := filepath.Join(dir, "s3.log")
	command := []string{filepath.Join(o.bin, "versitygw"), "--port", address, "--cert", g.caFile, "--key", g.keyFile}
	if canLock {
		command = append(command, "--versioning-dir", versions)
	}
	if err := g.start(logFile, append(command, g.dir)...); err != nil {
		return nil, fmt.Errorf("start versitygw: %w", err)
	}

	if err := g.makeBucket(ctx, address, canLock); err != nil {
		g.close()
		printed, _ := os.ReadFile(logFile)
		return nil, fmt.Errorf("start versitygw: %w\n%s", err, printed)
	}
	return g, nil
}

func (g *gateway) start(logFile string, args ...string) error {
	log, err := os.OpenFile(logFile, os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	g.cmd = exec.Command(args[0], args[1:]...) //nolint:gosec // what make has built
	g.cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "ROOT_ACCESS_KEY=" + g.accessKey, "ROOT_SECRET_KEY=" + g.secretKey}
	g.cmd.Stdout, g.cmd.Stderr = log, log
	g.ended, err = tied.Start(g.cmd)
	return err
}

// makeBucket waits until the server listens.
func (g *gateway) makeBucket(ctx context.Context, address string, canLock bool) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()

	for {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err == nil {
			_ = conn.Close() // the server listens
			break
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-tick.C:
		}
	}

	transport, _, err := g.transport()
	if err != nil {
		return err
	}
	client := s3.New(s3.Options{
		BaseEndpoint: &g.endpoint, UsePathStyle: true, Region: region, HTTPClient: &http.Client{Transport: transport},
		Credentials: credentials.NewStaticCredentialsProvider(g.accessKey, g.secretKey, ""),
	})
	_, err = client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: new(bucket), ObjectLockEnabledForBucket: &canLock})
	return err
}

// transport returns the certificate of the server, and a transport that trusts it.
func (g *gateway) transport() (*http.Transport, tls.Certificate, error) {
	cert, err := tls.LoadX509KeyPair(g.caFile, g.keyFile)
	if err != nil {
		return nil, cert, err
	}
	roots := x509.NewCertPool()
	roots.AddCert(cert.Leaf)
	return &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, MaxIdleConnsPerHost: 64}, cert, nil
}

// env returns the environment of a client. Secrets must not be in the list of processes.
func (g *gateway) env() []string {
	return []string{
		"AWS_ACCESS_KEY_ID=" + g.accessKey, "AWS_SECRET_ACCESS_KEY=" + g.secretKey, "AWS_REGION=" + region,
		"AWS_CA_BUNDLE=" + g.caFile, "S3_ENDPOINT_URL=" + g.endpoint,
	}
}

// url returns the URL of a store of etcdha.
func (g *gateway) url(prefix string) string {
	query := url.Values{"endpoint": {g.endpoint}, "path-style": {"true"}}
	return (&url.URL{Scheme: "s3", Host: bucket, Path: "/" + prefix, RawQuery: query.Encode()}).String()
}

// path returns the directory of the objects below a prefix.
func (g *gateway) path(elements ...string) string {
	return filepath.Join(append([]string{g.dir, bucket}, elements...)...)
}

// close ends the server. Closing twice does nothing.
func (g *gateway) close() {
	if g.cmd == nil {
		return
	}
	_ = g.cmd.Process.Kill() // fails if it has ended already
	<-g.ended
	g.cmd = nil
}

// writeCertificate writes a self-signed certificate for 127.0.0.1.
func writeCertificate(certFile, keyFile string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}

	now := time.Now()
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		IPAddresses:  []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore:    now.Add(-time.Hour),
		NotAfter:     now.Add(7 * 24 * time.Hour),
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}

	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600),
		os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
}
