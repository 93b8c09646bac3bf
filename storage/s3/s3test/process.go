package s3test

import (
	"context"
	"crypto/x509"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/internal/tied"
)

const certFile, keyFile = "server.crt", "server.key"

// newServer returns a server that has an address and a certificate, and no process yet.
func newServer(t testing.TB) *Server {
	ca := pkitest.New(t)
	return &Server{
		Endpoint: "https://127.0.0.1:" + freePort(t), CAFile: ca.File, AccessKey: accessKey, SecretKey: secretKey,
		ca: ca, cert: ca.Pair(t, "server", func(c *x509.Certificate) { c.DNSNames = []string{Name} }), log: &logBuffer{},
	}
}

// freePort returns a port that is reserved until the test ends.
func freePort(t testing.TB) string {
	ports, release, err := throwaway.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return strconv.Itoa(ports[0])
}

func (s *Server) address() string { return strings.TrimPrefix(s.Endpoint, "https://") }

func (s *Server) file(name string) string { return filepath.Join(s.ca.Dir, name) }

// dir creates a directory of the server, and returns its path.
func (s *Server) dir(t testing.TB, name string) string {
	if err := os.Mkdir(s.file(name), 0o700); err != nil {
		t.Fatal(err)
	}
	return s.file(name)
}

// write creates a file of the server, and returns its path.
func (s *Server) write(t testing.TB, name, text string) string {
	if err := os.WriteFile(s.file(name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return s.file(name)
}

// run starts a process of the server. The settings of the user do not reach it.
func (s *Server) run(t testing.TB, cmd *exec.Cmd, env ...string) {
	cmd.Env = append(env, "HOME="+s.ca.Dir, "TMPDIR="+s.ca.Dir, "PATH="+os.Getenv("PATH"), "GOGC=400")
	cmd.Stdout, cmd.Stderr = s.log, s.log
	ended, err := tied.Start(cmd) // A test that times out runs no cleanup.
	if err != nil {
		t.Fatalf("start %s: %v", cmd.Path, err)
	}
	s.ended = append(s.ended, ended)
	t.Cleanup(func() { _ = cmd.Process.Kill(); <-ended })
}

// waitUntil waits for the server, and fails at once if one of its processes has ended.
func (s *Server) waitUntil(t testing.TB, ready func(context.Context) error) {
	t.Helper()
	err := wait.For(t.Context(), wait.Patience, func(ctx context.Context) error {
		for _, ended := range s.ended {
			select {
			case <-ended:
				return wait.Final(errors.New("a process has ended"))
			default:
			}
		}
		return ready(ctx)
	})
	if err != nil {
		t.Fatalf("start the S3 server: %v\n%s", err, s.log)
	}
}

func once(o *s3.Options) { o.Retryer = aws.NopRetryer{} }

func (s *Server) answers(ctx context.Context) error {
	_, err := s.Client().ListBuckets(ctx, nil, once)
	return err
}

// stores checks that the server can store an object. Some servers respond before their disks are ready.
func (s *Server) stores(ctx context.Context) error {
	client, name := s.Client(), "ready"
	_, _ = client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &name}, once) // An earlier try may have created it.
	_, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: &name, Key: &name, Body: strings.NewReader(name)}, once)
	return err
}
