//go:build linux

package nodes

import (
	"context"
	"fmt"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/lab"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// The limits are for four stories at once on two cores.
const (
	commandLimit = 20 * time.Minute
	untilLimit   = 6 * time.Minute
)

// kubeadmSlots limits how many stories of this process run kubeadm at once. It keeps a core busy, and has time limits of its own.
var kubeadmSlots = make(chan struct{}, max(2, runtime.NumCPU()))

// A cluster is the lab of one story. Its methods end the test if they fail.
type cluster struct {
	t       *testing.T
	lab     *lab.Lab
	kubeadm lab.Kubeadm // for init, join and worker
	nodes   []*node     // all that were booted
	began   time.Time
}

// newLab returns a lab without nodes, which ends with the test.
func newLab(t *testing.T) *cluster {
	t.Helper()
	l, err := lab.Start(t.Context(), bin, versionOf(t))
	expect.NoError(t, err)
	c := &cluster{t: t, lab: l, began: time.Now()}
	c.logf("the lab has Kubernetes %s, and cgroups in the %s layout", l.Version(), l.Cgroups())
	t.Cleanup(func() {
		if t.Failed() {
			c.diagnose()
		}
		expect.NoError(t, l.Close())
	})
	return c
}

// newCluster returns a lab with the control-plane nodes cp1 to cpN, made by kubeadm init and kubeadm join. It takes at most one
// configuration. If that names files, such as patches, use newLab, boot, write and init.
func newCluster(t *testing.T, count int, kubeadm ...lab.Kubeadm) *cluster {
	t.Helper()
	c := newLab(t)
	if len(kubeadm) > 0 {
		c.kubeadm = kubeadm[0]
	}
	c.init(c.boot("cp1"))
	for i := 2; i <= count; i++ {
		c.join(c.boot(fmt.Sprint("cp", i)), c.node("cp1"))
	}
	return c
}

// boot powers on a new host, on which kubeadm has not run. The name of a destroyed node can be used again.
func (c *cluster) boot(name string) *node {
	c.t.Helper()
	n := c.node(name)
	n.powerOn()
	return n
}

// node returns one of cp1 to cp9 and w1 to w9.
func (c *cluster) node(name string) *node {
	c.t.Helper()
	for _, n := range c.nodes {
		if n.name == name {
			return n
		}
	}
	host, err := c.lab.Node(name)
	expect.NoError(c.t, err)
	n := &node{t: c.t, cluster: c, host: host, name: name, address: host.Address}
	c.nodes = append(c.nodes, n)
	return n
}

// init makes n the first control-plane node.
func (c *cluster) init(n *node) {
	c.t.Helper()
	c.runKubeadm(n, "init", func(ctx context.Context) error { return c.kubeadm.InitCluster(ctx, n.host) })
}

// join makes n a control-plane node of the cluster of via.
func (c *cluster) join(n, via *node) {
	c.t.Helper()
	c.runKubeadm(n, "join --control-plane", func(ctx context.Context) error { return c.kubeadm.JoinControlPlane(ctx, n.host, via.host) })
}

// worker makes n a worker of the cluster of via.
func (c *cluster) worker(n, via *node) {
	c.t.Helper()
	c.runKubeadm(n, "join", func(ctx context.Context) error { return c.kubeadm.JoinWorker(ctx, n.host, via.host) })
}

func (c *cluster) runKubeadm(n *node, command string, run func(context.Context) error) {
	c.t.Helper()
	kubeadmSlots <- struct{}{}
	defer func() { <-kubeadmSlots }()
	ctx, cancel := context.WithTimeout(c.t.Context(), commandLimit)
	defer cancel()
	defer c.timed(n.name + ": kubeadm " + command)()
	expect.NoError(c.t, run(ctx))
}

// dial connects to an IP address and a port in the lab.
func (c *cluster) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return c.lab.DialContext(ctx, network, address)
}

// until waits until condition returns nil. It asks less often as time passes, because a call of kubectl costs CPU.
func (c *cluster) until(what string, condition func() error) {
	c.t.Helper()
	defer c.timed("until " + what)()
	deadline := time.Now().Add(untilLimit)
	for pause := 500 * time.Millisecond; ; pause = min(2*pause, 3*time.Second) {
		err := condition()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			c.t.Fatalf("waited %s until %s: %v", untilLimit, what, err)
		}
		time.Sleep(pause)
	}
}

// logf logs a line with the age of the lab.
func (c *cluster) logf(format string, args ...any) {
	_, _ = fmt.Fprintf(c.t.Output(), "[%4.0fs] %s\n", time.Since(c.began).Seconds(), fmt.Sprintf(format, args...))
}

// timed returns a function that logs a step with its duration.
func (c *cluster) timed(step string) func() {
	began := time.Now()
	return func() { c.logf("%s (%.1fs)", step, time.Since(began).Seconds()) }
}
