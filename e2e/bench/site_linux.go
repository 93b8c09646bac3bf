package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
	"k8s.io/client-go/rest"

	"github.com/etcdha/etcdha/e2e/lab"
)

//go:embed stock.sh
var stockScript []byte

const (
	stock   = "/share/stock.sh "
	prelude = "set -eo pipefail; . /share/env; "

	// unservedGroup keeps the data out of the caches of kube-apiserver. Three of these would not fit on a small machine.
	unservedGroup = "bench.example/"
)

// site is a control plane of three real nodes, and a fourth host with S3.
type site struct {
	*tools
	lab   *lab.Lab
	data  shape
	nodes []*lab.Node
	login *rest.Config // to the API
	admin *http.Client // with that login
}

type action func(context.Context) error

func inOrder(ctx context.Context, actions ...action) error {
	for _, do := range actions {
		if err := do(ctx); err != nil {
			return err
		}
	}
	return nil
}

// runOn runs a line of bash with the settings of the store.
func runOn(ctx context.Context, n *lab.Node, line string) error {
	_, err := n.Output(ctx, prelude+line)
	return err
}

func (s *site) onFirst(line string) action {
	return func(ctx context.Context) error { return runOn(ctx, s.nodes[0], line) }
}

func (s *site) shared(name string) string { return filepath.Join(s.lab.Share(), name) }

// setUp makes the cluster, and stores a snapshot for the stock tools. The data are added to that file: puts would take minutes.
func (s *site) setUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stageLimit)
	defer cancel()
	return inOrder(ctx, s.startStore, s.startCluster, s.logIn,
		s.onFirst("kubectl create configmap "+marker+"; "+stock+"ctl snapshot save /share/db"),
		s.addData,
		s.onFirst("zstd -1 </share/db | age -r "+s.recipient+" | /share/s5cmd pipe s3://bench/stock.db.zst.age; rm /share/db"))
}

func (s *site) boot(ctx context.Context, name string) (*lab.Node, error) {
	s.o.progress("setting up %s", name)
	n, err := s.lab.Node(name)
	if err != nil {
		return nil, err
	}
	return n, n.PowerOn(ctx)
}

func (s *site) startStore(ctx context.Context) error {
	n, err := s.boot(ctx, "w1")
	if err != nil {
		return err
	}
	env := fmt.Appendf(nil, `export AWS_ACCESS_KEY_ID=bench AWS_SECRET_ACCESS_KEY=%s AWS_REGION=%s S3_ENDPOINT_URL=http://%s:7070
export ETCDHA_STORE="s3://bench/etcdha?endpoint=$S3_ENDPOINT_URL&path-style=true"`, rand.Text(), region, n.Address)
	_, err = s.run(ctx, nil, job{steps: []pipeline{
		{{"cp", s.s5cmd, filepath.Join(s.o.bin, "versitygw"), s.lab.Share()}}, {{"cp", s.identity, s.shared("key.txt")}},
	}})
	err = errors.Join(err, os.WriteFile(s.shared("env"), env, 0o600), os.WriteFile(s.shared("stock.sh"), stockScript, 0o700))
	if err != nil {
		return err
	}
	return runOn(ctx, n, `mkdir objects
export ROOT_ACCESS_KEY=$AWS_ACCESS_KEY_ID ROOT_SECRET_KEY=$AWS_SECRET_ACCESS_KEY
systemd-run -E GOMAXPROCS= -E ROOT_ACCESS_KEY -E ROOT_SECRET_KEY /share/versitygw --port :7070 /root/objects
/share/s5cmd mb s3://bench`) // s5cmd retries until the server listens
}

func (s *site) startCluster(ctx context.Context) error {
	var kubeadm lab.Kubeadm
	for i, name := range []string{"cp1", "cp2", "cp3"} {
		n, err := s.boot(ctx, name)
		if err != nil {
			return err
		}
		s.nodes = append(s.nodes, n)
		if i == 0 {
			err = kubeadm.InitCluster(ctx, n)
		} else {
			err = kubeadm.JoinControlPlane(ctx, n, s.nodes[0])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addData adds the data to the snapshot, and replaces the digest at its end.
func (s *site) addData(ctx context.Context) error {
	s.o.progress("adding %d keys of %d bytes", s.data.keys, s.data.valueSize)
	f, err := os.OpenFile(s.shared("db"), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()

	fi, err := f.Stat()
	if err != nil {
		return err
	}
	if err := errors.Join(f.Truncate(fi.Size()-sha256.Size), s.data.write(ctx, f.Name())); err != nil {
		return err
	}

	digest := sha256.New()
	s.data.size, err = io.Copy(digest, f)
	if err != nil {
		return err
	}
	_, err = f.Write(digest.Sum(nil))
	return err
}

// loseDisks reboots all nodes without the data of etcd. It returns when the first node serves an empty cluster, as kubeadm's does then.
func (s *site) loseDisks(ctx context.Context) error {
	s.o.progress("losing all disks")
	for _, n := range s.nodes {
		const reset = "rm -f snapshot.db; cd /etc/kubernetes; find . -maxdepth 1 -name '*.yaml' -exec mv -t manifests {} +"
		if err := errors.Join(runOn(ctx, n, reset), n.PowerOff(), os.RemoveAll(n.Disk("/var/lib/etcd"))); err != nil {
			return err
		}
	}
	for _, n := range s.nodes {
		if err := n.PowerOn(ctx); err != nil {
			return err
		}
	}
	unix.Sync()
	return poll(ctx, "the empty cluster", func() bool { return s.serves(ctx, s.nodes[0], "/readyz") })
}
