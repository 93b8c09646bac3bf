package s3test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Start runs the versitygw at path and waits until it answers.
func Start(t testing.TB, path string) *Server {
	t.Helper()
	s := newServer(t)
	s.runVersitygw(t, path, "--port", s.address(), "--cert", s.file(certFile), "--key", s.file(keyFile))
	s.waitUntil(t, s.answers)
	return s
}

func (s *Server) runVersitygw(t testing.TB, path string, flags ...string) {
	cmd := exec.Command(path, append(flags, "--iam-dir", s.dir(t, "iam"), "--versioning-dir", s.dir(t, "versions"), s.dir(t, "data"))...)
	s.run(t, cmd, "ROOT_ACCESS_KEY="+s.AccessKey, "ROOT_SECRET_KEY="+s.SecretKey)
}

const traefikRoutes = `
http:
  routers: {s3: {rule: 'PathPrefix("/")', service: s3, tls: {}}}
  services: {s3: {loadBalancer: {servers: [{url: "http://%s"}]}}}
tls: {stores: {default: {defaultCertificate: {certFile: %q, keyFile: %q}}}}
`

// StartBehindTraefik runs versitygw without TLS, and Traefik as its ingress. The arguments are the paths of the programs.
func StartBehindTraefik(t testing.TB, versitygw, traefik string) *Server {
	t.Helper()
	s, backend := newServer(t), "127.0.0.1:"+freePort(t)
	s.runVersitygw(t, versitygw, "--port", backend)
	routes := s.write(t, "routes.yaml", fmt.Sprintf(traefikRoutes, backend, s.file(certFile), s.file(keyFile)))
	s.run(t, exec.Command(traefik, "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false",
		"--entryPoints.s3.address="+s.address(), "--providers.file.filename="+routes, "--providers.file.watch=false"))
	s.waitUntil(t, s.answers)
	return s
}

// StartMinIO runs the minio at path with one drive.
func StartMinIO(t testing.TB, path string) *Server {
	t.Helper()
	s := newServer(t)
	certs := s.dir(t, "certs")
	for from, to := range map[string]string{certFile: "public.crt", keyFile: "private.key"} {
		if err := os.Link(s.file(from), filepath.Join(certs, to)); err != nil {
			t.Fatal(err)
		}
	}
	s.run(t, exec.Command(path, "server", "--quiet", "--address", s.address(), "--certs-dir", certs, s.dir(t, "data")),
		"MINIO_ROOT_USER="+s.AccessKey, "MINIO_ROOT_PASSWORD="+s.SecretKey,
		"MINIO_UPDATE=off", "MINIO_CALLHOME_ENABLE=off", "MINIO_BROWSER=off")
	s.waitUntil(t, s.stores)
	return s
}

const seaweedUsers = `{"identities": [{"name": "root", "credentials": [{"accessKey": %q, "secretKey": %q}], "actions": ["Admin"]}]}`

// StartSeaweedFS runs the weed at path as master, volume server, filer and S3 gateway.
func StartSeaweedFS(t testing.TB, path string) *Server {
	t.Helper()
	s := newServer(t)
	cmd := exec.Command(path, "-logtostderr", "server", "-ip=127.0.0.1", "-dir="+s.dir(t, "data"),
		"-master.telemetry=false", "-master.peers=none", "-volume.max=100", "-volume.minFreeSpace=100MiB",
		"-s3", "-s3.port.iceberg=0", "-s3.cert.file="+s.file(certFile), "-s3.key.file="+s.file(keyFile),
		"-s3.config="+s.write(t, "users.json", fmt.Sprintf(seaweedUsers, s.AccessKey, s.SecretKey)))

	_, public, _ := strings.Cut(s.address(), ":")
	for part, port := range map[string]string{"master": freePort(t), "volume": freePort(t), "filer": freePort(t), "s3": public} {
		grpc := freePort(t)
		cmd.Args = append(cmd.Args, "-"+part+".port="+port, "-"+part+".port.grpc="+grpc)
		t.Cleanup(func() { // A killed server leaves its sockets, and ignores TMPDIR.
			_ = os.Remove("/tmp/seaweedfs-" + part + "-" + port + ".sock")
			_ = os.Remove("/tmp/seaweedfs-" + part + "-grpc-" + grpc + ".sock")
		})
	}

	s.run(t, cmd)
	s.waitUntil(t, s.stores)
	return s
}
