package e2e

import (
	"context"
	"os/exec"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// startWithoutTLS starts the members of a cluster without TLS, for etcd's proxy: it refuses client
// certificates with a common name.
func startWithoutTLS(t *testing.T, n int) (members []*exec.Cmd, endpoints []string) {
	t.Helper()
	var initial []string
	var flags [][]string
	for _, name := range []string{"m1", "m2", "m3"}[:n] {
		peer, client := "http://"+freeAddress(t), "http://"+freeAddress(t)
		initial, endpoints = append(initial, name+"="+peer), append(endpoints, client)
		flags = append(flags, []string{
			"--name=" + name, "--listen-peer-urls=" + peer, "--initial-advertise-peer-urls=" + peer,
			"--listen-client-urls=" + client, "--advertise-client-urls=" + client,
		})
	}
	for _, own := range flags {
		members = append(members, startEtcd(t, t.TempDir(), with(own, "--initial-cluster="+strings.Join(initial, ","))))
	}
	for _, endpoint := range endpoints {
		untilHealthy(t, endpoint)
	}
	return members, endpoints
}

// startProxy starts etcd's own proxy in front of members, and returns its address.
func startProxy(t *testing.T, members []string, flags ...string) string {
	t.Helper()
	address := freeAddress(t)
	startEtcd(t, t.TempDir(), with([]string{"grpc-proxy", "start", "--endpoints=" + strings.Join(members, ","), "--listen-addr=" + address}, flags...))
	untilHealthy(t, "http://"+address)
	return "http://" + address
}

func untilHealthy(t *testing.T, endpoint string) {
	t.Helper()
	wait.Until(t, endpoint+" is healthy", func(context.Context) error {
		return attempt(t, tool("etcd37/etcdctl"), "endpoint", "health", "--endpoints="+endpoint)
	})
}
