package membership_test

import (
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

func TestANewMemberHasTheCertificatePathsOfTheOthers(t *testing.T) {
	for cluster, want := range map[string][]string{
		"m1 leader flag=--client-cert-auth flag=--cert-file=/ssl/a": {"--cert-file=/ssl/a", "--client-cert-auth=true", "mountPath: /ssl\n"},

		"m1 leader flag=--peer-cert-file=/m10/member-m1.pem": {"--peer-cert-file=/m10/member-m4.pem"},
		"m1 leader flag=--cert-file=/ssl/192.0.2.1.pem":      {"--cert-file=/ssl/192.0.2.4.pem"},
		"etcd leader flag=--cert-file=/etc/etcd/a.pem":       {"--cert-file=/etc/etcd/a.pem"},
		"m1 leader flag=--peer-auto-tls":                     {"--peer-auto-tls=true"},
		"m1 leader configured":                               {"--cert-file and the other TLS files", "/pki/etcd/server.crt"},

		"m1 leader flag=--cert-file=/ssl/m1.pem\nm2 flag=--cert-file=/ssl/m1.pem": {"--cert-file=/ssl/m1.pem"},
	} {
		o := observe(t, membershiptest.New(t, cluster+"\nm4 learner never-started id=4 peer=https://192.0.2.4:2380"))
		text, err := membership.NewMember(o, 4, "m4").Render(membership.RenderStaticPod)
		expect.NoError(t, err)
		expect.Contains(t, text, want...)
	}
}

func TestASecondMemberOnAHostGetsItsOwnClientPort(t *testing.T) {
	o := observe(t, membershiptest.New(t, threeVoters))
	for peer, client := range map[string]string{"2480": "2479", "2381": "2378", "2380": "2379"} {
		flags := membership.NewMemberFlags(o, "m4", []string{"https://192.0.2.2:" + peer})
		expect.Contains(t, flags, "--listen-client-urls=https://127.0.0.1:"+client+",https://192.0.2.2:"+client)
	}
}
