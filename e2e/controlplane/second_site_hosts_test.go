//go:build linux

package controlplane

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/restore/replay"
)

// sites are a control plane of one host that is captured, and a store on another host.
type sites struct {
	*site
	network string
	store   *store
	key     *age.X25519Identity
	first   string // id of the first backup
}

func newSites(t *testing.T) *sites {
	t.Helper()
	s := &sites{site: &site{t: t}, network: newNetwork(t)}
	cp1, shelf := newHost(t, "cp1", s.network+".10"), newHost(t, "shelf", s.network+".30")
	cp1.certificates(cp1)
	shelf.certificates(cp1)
	s.cps, s.store, s.client = []*host{cp1}, newStore(shelf), newClient(t, cp1.read(superAdmin))
	s.store.admitsReader()
	s.startEtcds(cp1)
	cp1.startAPIServer(singleEtcd)
	s.awaitReady(t, cp1)
	s.uploadConfig(singleEtcd)
	var err error
	s.key, err = age.GenerateX25519Identity()
	check(t, err)
	s.first = s.save()
	s.snapshot("capture")
	return s
}

// snapshot starts a command on the first site that writes to the store.
func (s *sites) snapshot(args ...string) *command {
	return s.cps[0].start(slices.Concat(
		[]string{"env", "AWS_ACCESS_KEY_ID=" + s.store.accessKey, "AWS_SECRET_ACCESS_KEY=" + s.store.secretKey, tool("etcdha"), "snapshot"},
		args, []string{"--store=" + s.store.url(), "--encrypt-to=" + s.key.Recipient().String()})...)
}

func (s *sites) save() (id string) {
	return backupID.FindString(s.snapshot("save", "--with-files=kubeadm").waitDone().stdout)
}

const readerKey, readerSecret = "reader", "not-a-secret-of-the-reader"

// admitsReader adds a user who may only list and read.
func (s *store) admitsReader() {
	s.h.write("/var/lib/etcdha/s3/iam/users.json", fmt.Sprintf(`{"accessAccounts": {%q: {"access": %[1]q, "secret": %q, "role": "user"}}}`, readerKey, readerSecret))
	_, err := s.client.PutBucketPolicy(s.h.t.Context(), &s3.PutBucketPolicyInput{Bucket: aws.String(storeBucket), Policy: aws.String(fmt.Sprintf(
		`{"Statement": [{"Effect": "Allow", "Principal": {"AWS": [%q]}, "Action": ["s3:ListBucket", "s3:GetObject"], "Resource": ["arn:aws:s3:::%s", "arn:aws:s3:::%[2]s/*"]}]}`,
		readerKey, storeBucket))})
	check(s.h.t, err)
}

// standbyHost is a host of a second site.
type standbyHost struct {
	*host
	follower *command
	known    *strings.Replacer // puts in the words in capitals
}

// follow boots a host, and sets it up as the page says. The lab has no systemd, and runs the line of the unit itself.
func (s *sites) follow(name, address string) *standbyHost {
	const heading = "Follow the store"
	h := &standbyHost{host: newHost(s.t, name, s.network+address)}
	h.known = strings.NewReplacer(`"URL"`, `"`+s.store.url()+`"`, "READER", readerKey, "PASSWORD", readerSecret, " ID ", " "+s.first+" ", "ADDRESS", h.address,
		"kubeadm init", "kubeadm init "+withoutKubelet)
	h.installSystemctl()
	h.must("ip", "route", "add", "default", "via", s.network+".1") // kubeadm advertises the address of this route
	h.write(pki+"/etcd/ca.crt", s.cps[0].read(pki+"/etcd/ca.crt")) // the store has a certificate of this CA
	h.write("/etc/etcdha/key.txt", s.key.String()+"\n")
	h.write("/etc/etcdha/standby.env", h.known.Replace(strings.Join(h.page(heading, "env"), "\n"))+"\n")
	for _, line := range h.page(heading, "ini") {
		if line, ok := strings.CutPrefix(line, "ExecStart=/usr/bin/"); ok {
			h.follower = h.types(line)
		}
	}
	h.types(h.page(heading, "sh")[1:]...).waitDone()
	return h
}

func (h *standbyHost) page(heading, language string) []string {
	return fenced(h.t, "docs/second-site.md", heading, language)
}

// types types lines behind the first one of the failover, which reads the settings.
func (h *standbyHost) types(lines ...string) *command {
	login := []string{"PATH=" + bin + ":" + programs() + ":$PATH", h.page("Fail over", "sh")[0]}
	return h.start("bash", "-eo", "pipefail", "-c", h.known.Replace(strings.Join(append(login, lines...), "\n")))
}

// standby returns the standby of the host, which is zero while there is none.
func (h *standbyHost) standby() replay.Standby {
	if h.follower.ended() {
		h.t.Fatal(h.follower.wait())
	}
	s, err := replay.FindStandby(h.t.Context(), h.path("/var/lib/etcd"))
	if check(h.t, err); s == nil {
		return replay.Standby{}
	}
	return *s
}

func (h *standbyHost) awaits(revision int64) {
	wait.Until(h.t, fmt.Sprintf("the standby of %s has revision %d", h.name, revision), func(context.Context) error {
		got := h.standby().Revision
		return wait.That(got >= revision, "it has %d", got)
	})
}
