package apiserver

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// Real members are asked with the files that the flags name. Errors name these flags.
func TestAskRealMembers(t *testing.T) {
	t.Parallel()
	c := etcdtest.Cluster(t, throwaway.Options{Members: 2})
	config := c.Config()
	strange := pkitest.New(t)
	strangeCert, strangeKey := strange.Issue(t, "strange")
	ca, cert, key := "--etcd-cafile="+config.CACert, "--etcd-certfile="+config.Cert, "--etcd-keyfile="+config.Key
	ask := func(server string, flags ...string) (Server, error) {
		f := &etcdservers.File{Args: append([]string{"kube-apiserver"}, flags...)}
		return NewDialer(f, 5*time.Second).Ask(t.Context(), server)
	}
	one := config.Endpoints[0]
	first, err := ask(one, ca, cert, key)
	expect.NoError(t, err)
	if first.ClusterID == 0 || first.MemberID == 0 {
		t.Fatalf("got %+v, want a cluster id and a member id", first)
	}
	if first.Learner || !first.Leader {
		t.Fatalf("got %+v, want a voter with a leader", first)
	}
	empty := answers{clusterID: first.ClusterID, all: []answer{{server: one, Server: first}}}
	wantError(t, empty.checkNotEmpty([]string{"https://127.0.0.1:1"}), "is empty")
	second, err := ask(config.Endpoints[1], ca, cert, key)
	expect.ErrorIs(t, err, nil)
	expect.Equal(t, "cluster id of the second member", second.ClusterID, first.ClusterID)
	if second.MemberID == first.MemberID {
		t.Errorf("got the id %x for both members, want two ids", first.MemberID)
	}
	for _, c := range []struct {
		name  string
		flags []string
		want  []string
	}{
		{"another CA's client certificate", []string{ca, "--etcd-certfile=" + strangeCert, "--etcd-keyfile=" + strangeKey},
			[]string{one + ": the server rejected this client certificate",
				"hint: the certificate must be signed by the CA that etcd trusts"}},
		{"no client certificate", []string{ca}, []string{one + ": the server requires a client certificate",
			"hint: specify a client certificate and its key"}},
		{
			"another CA",
			[]string{"--etcd-cafile=" + strange.File, cert, key},
			[]string{one + ": the server's certificate is signed by a CA that is not trusted here"},
		},
		{"a file that is not there", []string{ca + ".old", cert, key},
			[]string{one + ": cannot read the file named in the apiserver's --etcd-cafile flag: ", "no such file"}},
		{"no file is there", []string{ca + ".old", cert + ".old", key + ".old"},
			[]string{one + ": cannot read the file named in the apiserver's --etcd-cafile flag: "}},
		{"a key is missing", []string{ca, cert}, []string{"only one of --etcd-certfile and --etcd-keyfile"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := ask(one, c.flags...)
			wantError(t, err, c.want...)
		})
	}

	// One of two members has no quorum: it answers, and cannot serve.
	c.KillMember(c.Members[1])
	wait.Until(t, "the other member does not serve", func(context.Context) error {
		answer, err := ask(one, ca, cert, key)
		return wait.That(err != nil || !answer.Leader, "%+v", answer)
	})
	_, err = ask(config.Endpoints[1], ca, cert, key)
	wantError(t, err, config.Endpoints[1]+": connection refused", "hint: is etcd running")
}

func TestTheFlagsOfAnApiserver(t *testing.T) {
	f := &etcdservers.File{Args: []string{"kube-apiserver", "--etcd-cafile", "/pki/ca.crt", "--etcd_certfile=/pki/client.crt"}}
	ca, cert, key := Certificates(f)
	expect.Equal(t, "CA", ca, "/pki/ca.crt")
	expect.Equal(t, "certificate", cert, "/pki/client.crt")
	expect.Equal(t, "key", key, "")
	expect.Equal(t, "secure", Secure(f), true)
	if Secure(&etcdservers.File{Args: []string{"kube-apiserver"}}) {
		t.Error("secure without anything")
	}

	host := announces{"10.0.0.7", "fd00::7"}
	for want, flags := range map[string][]string{
		"192.0.2.10":       {"--advertise-address=192.0.2.10", "--bind-address=192.0.2.11"},
		"192.0.2.11":       {"--bind-address=192.0.2.11"},
		"10.0.0.7,fd00::7": {"--bind-address=0.0.0.0"},
	} {
		f := &etcdservers.File{Args: append([]string{"kube-apiserver"}, flags...)}
		if got, err := Announced(f, host); err != nil || !slices.Equal(got, strings.Split(want, ",")) {
			t.Errorf("%q: %q, %v", flags, got, err)
		}
	}
}

// A member is on this host if it has one of its addresses, or the one that the apiserver advertises.
func TestHostAddresses(t *testing.T) {
	host := announces{"10.0.0.7", "fd00::7"}
	for want, flags := range map[string][]string{
		"10.0.0.7,fd00::7,192.0.2.10": {"--advertise-address=192.0.2.10"},
		"10.0.0.7,fd00::7":            {"--advertise-address=10.0.0.7"},
	} {
		f := &etcdservers.File{Args: append([]string{"kube-apiserver"}, flags...)}
		if got, err := OwnAddresses(f, host); err != nil || !slices.Equal(got, strings.Split(want, ",")) {
			t.Errorf("%q: %q, %v", flags, got, err)
		}
	}
}

// announces is a host with these addresses.
type announces []string

func (a announces) APIServers(context.Context) ([]Process, error) { return nil, nil }
func (a announces) Addresses() ([]string, error)                  { return a, nil }
