package auditcmd

import (
	"bytes"
	"crypto/x509"
	"errors"
	"testing"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/loadbalancer"
	"github.com/etcdha/etcdha/internal/testing/manual"
)

// The example in the manual is what the command prints if one of two apiservers has lost its etcd.
func TestLoadbalancerInTheDocs(t *testing.T) {
	const host = "k8s-api.example.com"
	cert := &x509.Certificate{DNSNames: []string{host}}
	checked, _ := judgeFront(&loadbalancer.View{Connections: checkConnections, Backends: []loadbalancer.Backend{
		{Names: []string{"cp-1"}, Cert: cert, Connections: 11},
		{Names: []string{"cp-2"}, Cert: cert, Connections: 10, NotReady: 10, Err: errors.New("not ready: etcd failed")},
	}}, host)
	checked.Address = addressOf(host)
	var out bytes.Buffer
	printFront(&cmdline.Call{Console: console.Console{Stdout: console.NewScreen(&out)}}, checked)
	manual.Shows(t, "docs/loadbalancer.md", "etcdha loadbalancer check "+host, out.String())
}
