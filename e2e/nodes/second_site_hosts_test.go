//go:build linux

package nodes

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore/replay"
)

const (
	siteWriter, siteWriterSecret = "writer", "not-a-secret-of-the-writer"
	siteReader, siteReaderSecret = "reader", "not-a-secret-of-the-reader"
)

// startSiteStore starts an S3 server on a host, with a second user who may only list and read. It returns the URL of the store.
func startSiteStore(n *node) string {
	n.t.Helper()
	server, err := os.ReadFile(filepath.Join(bin, "versitygw"))
	expect.NoError(n.t, err)
	expect.NoError(n.t, os.WriteFile(n.disk("/root/versitygw"), server, 0o700))
	n.write("iam/users.json",
		fmt.Sprintf(`{"accessAccounts": {%q: {"access": %[1]q, "secret": %q, "role": "user"}}}`, siteReader, siteReaderSecret))
	n.runStore(siteWriterSecret)

	endpoint := "http://" + n.address + ":7070"
	client := s3.New(s3.Options{
		Region:       "us-east-1",
		BaseEndpoint: &endpoint,
		UsePathStyle: true,
		Credentials:  credentials.NewStaticCredentialsProvider(siteWriter, siteWriterSecret, ""),
		HTTPClient:   &http.Client{Transport: &http.Transport{DialContext: n.cluster.dial}},
	})
	n.cluster.until("the store makes a bucket", func() error {
		_, err := client.CreateBucket(n.t.Context(), &s3.CreateBucketInput{Bucket: aws.String("backups")})
		return err
	})

	_, err = client.PutBucketPolicy(n.t.Context(), &s3.PutBucketPolicyInput{
		Bucket: aws.String("backups"),
		Policy: aws.String(`{"Statement": [{"Effect": "Allow",
		"Principal": {"AWS": ["` + siteReader + `"]}, "Action": ["s3:ListBucket", "s3:GetObject"], ` +
			`"Resource": ["arn:aws:s3:::backups", "arn:aws:s3:::backups/*"]}]}`),
	})
	expect.NoError(n.t, err)
	return "s3://backups/etcd?endpoint=" + endpoint + "&path-style=true&region=us-east-1"
}

// runStore starts the S3 server, or starts it again with another secret key of the writer.
func (n *node) runStore(secret string) {
	n.must(fmt.Sprintf(`mkdir -p objects; systemctl stop store kubelet || true
systemd-run --unit=store --collect -E ROOT_ACCESS_KEY=%s -E ROOT_SECRET_KEY=%s \
  ./versitygw --port %s:7070 --iam-dir /root/iam /root/objects`,
		siteWriter, secret, n.address))
	n.eventually("curl -sf http://" + n.address + ":7070/health")
}

// sites are a control plane of one node that is captured, and a store on another host.
type sites struct {
	*cluster
	first, shelf *node
	store        string // its URL
	backup       string // id of the newest one
}

func newSites(t *testing.T) *sites {
	t.Helper()
	s := &sites{cluster: newLab(t)}
	s.kubeadm = customized
	s.first, s.shelf = s.bootWithPatches("cp1"), s.boot("w1")
	s.store = startSiteStore(s.shelf)
	s.init(s.first)
	s.deploy()
	s.first.must("age-keygen -o /share/key.txt")
	s.save()
	s.first.start(s.toStore("capture"))
	return s
}

// asWriter gives a command the store, with the credentials of the first site.
func (s *sites) asWriter(command string) string {
	return fmt.Sprintf("ETCDHA_STORE='%s' AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s %s", s.store, siteWriter, siteWriterSecret, command)
}

// toStore returns a command of etcdha snapshot that writes to the store.
func (s *sites) toStore(command string) string {
	return s.asWriter("etcdha snapshot " + command + ` --encrypt-to="$(age-keygen -y /share/key.txt)"`)
}

func (s *sites) save() {
	s.t.Helper()
	s.backup = find(s.t, backupID, s.first.must(s.toStore("save --with-files=kubeadm")))
}

// filled replaces the words in capitals in lines of the manual for a host. kubeadm refuses the cgroups of some machines.
func (s *sites) filled(n *node, lines string) string {
	return strings.NewReplacer(`"URL"`, `"`+s.store+`"`, "=URL", "='"+s.store+"'", "READER", siteReader,
		"PASSWORD", siteReaderSecret, " ID ", " "+s.backup+" ", "ADDRESS", n.address,
		"kubeadm init --config", "kubeadm init --ignore-preflight-errors=SystemVerification --config").Replace(lines)
}

// A standbyHost is a host of a second site.
type standbyHost struct{ *node }

// follow boots a host, and sets it up as the page says.
func (s *sites) follow(name string) standbyHost {
	s.t.Helper()
	page, err := os.ReadFile(filepath.Join(tree, "docs/second-site.md"))
	expect.NoError(s.t, err)
	n := s.boot(name)
	file := func(language string) string {
		_, rest, _ := strings.Cut(string(page), "```"+language+"\n")
		text, _, _ := strings.Cut(rest, "```")
		return s.filled(n, text)
	}
	n.write("/etc/etcdha/standby.env", file("env"))
	n.write("/etc/systemd/system/etcdha-standby.service", file("ini"))
	n.must(`cp /share/key.txt /etc/etcdha/; systemctl enable --now etcdha-standby`)
	n.must(s.filled(n, blocks(s.t, "second-site.md", "Follow the store")[0]))
	return standbyHost{n}
}

// withStore puts the first line of the failover, which reads the settings, before a command.
func withStore(t *testing.T, command string) string {
	t.Helper()
	return failOverLines(t)[0] + " &&\n" + command
}

func failOverLines(t *testing.T) []string {
	t.Helper()
	return strings.Split(blocks(t, "second-site.md", "Fail over")[0], " &&\n")
}

// awaits waits until the standby is made from a backup, and has a revision. It returns the revision that the standby has.
func (h standbyHost) awaits(backup string, revision int64) (has int64) {
	h.t.Helper()
	h.cluster.until(fmt.Sprintf("the standby of %s has revision %d", h.name, revision), func() error {
		s, err := replay.FindStandby(h.t.Context(), h.disk("/var/lib/etcd"))
		reached := s != nil && s.Backup == backup && s.Revision >= revision
		if err != nil || !reached {
			return errors.Join(err, fmt.Errorf("it is %+v, expected backup %s", s, backup))
		}
		has = s.Revision
		return nil
	})
	return has
}
