package e2etest

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// Cluster is a real etcd cluster for one test.
type Cluster struct {
	*throwaway.Cluster
	Version string
	Client  *clientv3.Client
}

// Close closes the client, stops the members and removes their data.
func (c *Cluster) Close() error {
	if c.Client != nil {
		_ = c.Client.Close()
	}
	return c.Cluster.Close()
}

// Flags returns the flags with which etcdha and etcdctl connect to the cluster.
func (c *Cluster) Flags() []string {
	config := c.Config()
	return []string{
		"--endpoints=" + strings.Join(config.Endpoints, ","),
		"--cacert=" + config.CACert, "--cert=" + config.Cert, "--key=" + config.Key,
	}
}

// LongestGap is the longest time without writes during a planned change: a few elections on a busy machine.
const LongestGap = 15 * time.Second

// AnswerTime limits a request to a member on loopback, on a machine that may be busy.
const AnswerTime = time.Second

// AmpleQuota is a quota in bytes that no test reaches.
const AmpleQuota = 8 << 30

// StartCluster starts members of an etcd release, which are stopped at the end of the test.
func StartCluster(t *testing.T, version string, members int) *Cluster {
	t.Helper()
	return StartClusterWithQuota(t, version, members, AmpleQuota)
}

// StartClusterWithQuota is like [StartCluster], with a quota in bytes.
func StartClusterWithQuota(t *testing.T, version string, members int, quota int64) *Cluster {
	t.Helper()
	need.Built(t, "etcd"+version+"/etcd")
	c, err := NewCluster(t.Context(), t.TempDir(), version, members, quota)
	if c != nil {
		t.Cleanup(func() { _ = c.Close() })
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// NewCluster starts a cluster below dir. The caller must close a non-nil cluster, even after an error.
func NewCluster(ctx context.Context, dir, version string, members int, quota int64) (*Cluster, error) {
	tc, err := throwaway.New(throwaway.Options{
		Parent: dir, Members: members, Command: EtcdCommand(Tool("etcd" + version + "/etcd")),
		Token: "e2e-" + filepath.Base(dir), Quota: quota, Now: time.Now,
	})
	if err != nil {
		return nil, err
	}
	c := &Cluster{Cluster: tc, Version: version}
	ctx, cancel := context.WithTimeout(ctx, wait.Patience)
	defer cancel()
	if err := tc.Start(ctx); err != nil {
		return c, err
	}

	config := tc.Config()
	if err := wait.ForEtcdVersion(ctx, config, config.Endpoints); err != nil {
		return c, err
	}

	c.Client, err = config.Dial(config.Endpoints[0])
	return c, err
}

// TLSKeys returns the section tls of a configuration for the cluster.
func (c *Cluster) TLSKeys() string {
	config := c.Config()
	return fmt.Sprintf("{caFile: %q, certFile: %q, keyFile: %q}", config.CACert, config.Cert, config.Key)
}

// EndpointList returns the endpoints of the cluster as a YAML list.
func (c *Cluster) EndpointList() string {
	return `["` + strings.Join(c.Config().Endpoints, `", "`) + `"]`
}
