package provision_test

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
)

func TestNewMemberGetsItsFilesAndJoins(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m1 := m.startEtcd()
		model := do(m, provision.Describe, m1.owner)
		model.PeerURLs = []string{peerURL}

		// From here on, the machine is the empty host of m2. m1 keeps running.
		expect.NoError(t, errors.Join(os.Remove(host.UnitFile), os.RemoveAll(unitsDir)))
		expect.NoError(t, os.Rename(provision.Program, provision.PendingProgram))
		plan := do(m, provision.PlanSetup, provision.Newcomer{Name: "m2", PeerURLs: []string{otherPeerURL}, Model: model})
		m2 := model.MemberWith(plan.Setup, []string{"m2", otherAddress}, []string{"m1", ownAddress})
		needs := do(m, provision.Check, m2)
		expect.Equal(t, "needs the program", needs.Program, true)
		expect.Equal(t, "missing certificates", slices.Sorted(maps.Keys(needs.Certificates)),
			[]string{"/etc/etcd/m2/healthcheck-client.crt", "/etc/etcd/m2/peer.crt", "/etc/etcd/m2/server.crt"})
		for i := range m2.Certificates {
			c := &m2.Certificates[i]
			c.PublicKey = do(m, provision.MakeKey, *c)
			c.Issued = do(m, provision.Sign, *c)
		}
		m.commands()
		do(m, provision.Install, m2)

		expect.Equal(t, "commands", m.commands(), []string{"systemctl daemon-reload"})
		expect.Equal(t, "unit", read(t, host.UnitFile), strings.Replace(unitOf(flagsOf("m2", otherAddress)),
			"m2="+otherPeerURL, "m2="+otherPeerURL+" --initial-cluster-state=existing", 1))
		expect.Equal(t, "CA", read(t, "/etc/etcd/m2/ca.crt"), read(t, m1.ca.File))
		expectGone(t, "/etc/etcd/m2/ca.key", "/etc/etcd/m2/peer.key.new", provision.PendingProgram)
		expectMode(t, "/etc/etcd/m2/peer.key", 0o600)
		expectMode(t, "/var/lib/m2", 0o700)
		expectCertificatesOfM2(t, m1.ca.Pool)
		expect.Equal(t, "needs afterwards", do(m, provision.Check, m2), provision.Needs{Certificates: map[string]string{}})

		_, err := m1.MemberAddAsLearner(t.Context(), []string{otherPeerURL})
		expect.NoError(t, err)
		do(m, provision.Start, provision.Launch{Cluster: "m1=" + peerURL + ",m2=" + otherPeerURL, Wait: wait.Patience})
		wait.Until(t, "m2 publishes its name", func(ctx context.Context) error {
			list := wait.Etcd(t, func(context.Context) (*clientv3.MemberListResponse, error) { return m1.MemberList(ctx) })
			return wait.That(strings.Contains(fmt.Sprint(list.Members), `"m2"`), "members: %v", list.Members)
		})
	})
}

func expectCertificatesOfM2(t *testing.T, cas *x509.CertPool) {
	t.Helper()
	for _, name := range []string{"server", "peer"} {
		c := leafOf(t, "/etc/etcd/m2/"+name)
		_, err := c.Verify(x509.VerifyOptions{Roots: cas})
		expect.NoError(t, err)
		expect.Equal(t, "subject", c.Subject.String(), "CN=m2,O=example")
		expect.Equal(t, "names", fmt.Sprint(c.DNSNames, c.IPAddresses), "[etcd.example.org localhost m2] [127.0.0.1 192.0.2.2 ::1]")
		expect.Equal(t, "validity", time.Until(c.NotAfter).Round(day), 30*day)
	}
	client := leafOf(t, "/etc/etcd/m2/healthcheck-client")
	expect.Equal(t, "client", fmt.Sprint(client.Subject, client.DNSNames, client.IPAddresses), "CN=healthcheck-client [] []")
	expect.Equal(t, "usage of the client", client.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth})
}

func TestModelHasItsFilesButNoKeys(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m1 := m.startEtcd()
		certificate := read(t, pki+"/peer.crt")
		write(t, pki+"/peer.crt", read(t, pki+"/peer.key")+certificate)

		model := do(m, provision.Describe, m1.owner)
		expect.Equal(t, "unit", string(model.Setup.Files[len(model.Setup.Files)-1].Content), read(t, host.UnitFile))
		expect.Equal(t, "peer certificate", string(model.Public["peer-cert-file"]), certificate)
		expect.Contains(t, model.Flags, flagsOf("m1", ownAddress)...)

		m.systemctl("stop etcd")
		refusal(m, provision.Describe, m1.owner, "the process of its member cannot be read")
	})
}

func TestUnitThatNamesEtcdWithoutAPathIsCopied(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m1 := m.startEtcd()
		write(t, host.UnitFile, "[Service]\nExecStart=etcd --data-dir /var/lib/m1\n")

		model := do(m, provision.Describe, m1.owner)
		expect.Equal(t, "unit", model.Setup.Path, host.UnitFile)
		expect.Equal(t, "binary", model.Setup.Binary, provision.Program)
	})
}

func TestOnlyAHostWithTheKeyOfTheCASigns(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		ca := certifyM1(t)
		c := provision.Certificate{
			KeyFile: "/etc/etcd/m2/peer.key", Like: []byte(read(t, pki+"/peer.crt")), CAs: []byte(read(t, ca.File)), CAFile: ca.File,
		}
		c.PublicKey = do(m, provision.MakeKey, c)
		expect.Equal(t, "with the key", do(m, provision.CanSign, c).IsFound, true)

		newCA(t, "/etc/other").WriteKey(t, pki+"/ca.key")
		expect.Equal(t, "with the key of another CA", do(m, provision.CanSign, c).IsFound, false)
		refusal(m, provision.Sign, c, "the key of the CA is gone")
	})
}

func TestCAOfThePeersSignsForClientsWithoutOne(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		ca := certifyM1(t)
		flags := []string{"--cert-file=" + pki + "/server.crt", "--key-file=" + pki + "/server.key", "--peer-trusted-ca-file=" + ca.File}
		model := provision.Model{Flags: flags, Public: map[string][]byte{
			"cert-file": []byte(read(t, pki+"/server.crt")), "peer-trusted-ca-file": []byte(read(t, ca.File)),
		}}
		c := model.MemberWith(provision.Setup{Flags: flags}, []string{"m2"}, nil).Certificates[0]
		expect.Equal(t, "can sign", do(m, provision.CanSign, c).IsFound, true)
	})
}

func TestOwnUnitGetsTheSharedSettings(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		model := do(m, provision.Describe, m.startEtcd().owner)
		model.Running = append(model.Running, "--quota-backend-bytes=3000000000")
		write(t, host.UnitFile, unitOf(append(flagsOf("m2", otherAddress), "--quota-backend-bytes=2000000")))

		plan := do(m, provision.PlanSetup, provision.Newcomer{Name: "m2", PeerURLs: []string{otherPeerURL}, Model: model, KeepsOwn: true})
		expect.Equal(t, "corrected", plan.Corrected, []string{"--quota-backend-bytes=3000000000"})
		expect.Equal(t, "unit", string(plan.Files[0].Content), unitOf(append(flagsOf("m2", otherAddress), "--quota-backend-bytes=3000000000")))

		before := read(t, host.UnitFile)
		do(m, provision.Install, model.MemberWith(plan.Setup, nil, nil))
		expect.Equal(t, "corrected unit", read(t, host.UnitFile), string(plan.Files[0].Content))
		expect.Equal(t, "old unit", read(t, host.UnitFile+".before-etcdha"), before)
	})
}

func TestOnlyThePortOfANewMemberMayBeClosed(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m.startEtcd()
		do(m, provision.Connect, provision.Ports{Open: [][]string{{otherPeerURL, peerURL}}, New: [][]string{{otherPeerURL}}})
		refusal(m, provision.Connect, provision.Ports{Open: [][]string{{otherPeerURL}}}, "cannot connect to "+otherPeerURL)
		refusal(m, provision.Connect, provision.Ports{New: [][]string{{"https://203.0.113.1:2380"}}}, "cannot connect to https://203.0.113.1")
	})
}

func TestInstallCreatesTheUserAndGivesItTheFiles(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		for _, name := range []string{"groupadd", "useradd", "chown"} {
			m.program(name, "")
		}
		m.program("getent", "exit 2")
		m2 := provision.Member{
			Setup: provision.Setup{
				Files: []provision.Entry{{Path: host.UnitFile, Content: []byte(idleUnit), Mode: 0o600}},
			},
			User:         "etcd",
			UID:          400,
			Certificates: []provision.Certificate{{KeyFile: "/etc/etcd/peer.key"}, {KeyFile: "/etc/etcd/client.key", IsOfClient: true}},
		}
		const reload = "systemctl daemon-reload"

		do(m, provision.Install, m2)
		expect.Equal(t, "commands", m.commands(), []string{
			"getent passwd etcd", "getent group etcd", "groupadd --system etcd",
			"getent passwd 400", "useradd --uid=400 --system --no-create-home --shell=/sbin/nologin --gid=etcd etcd",
			"chown etcd /etc/etcd/peer.key", reload,
		})

		m.program("getent", "")
		do(m, provision.Install, m2)
		expect.Equal(t, "commands if the user exists", m.commands(),
			[]string{"getent passwd etcd", "chown etcd /etc/etcd/peer.key", reload})
	})
}

func TestCheckRefusesAHostOnWhichTheMemberCouldNotStart(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		old := m.startEtcd()
		m.systemctl("stop etcd")
		next := provision.Member{Setup: provision.Setup{Flags: flagsOf("m1", ownAddress)}}
		err := errorOf(m, provision.Check, next, "/var/lib/m1 has the data of another etcd")
		expect.Equal(t, "is unsafe", errors.Is(err, fail.ErrUnsafe), true)

		next.Replaces = []datadir.Owner{old.owner}
		expect.Equal(t, "has old data", do(m, provision.Check, next).HasOldData, true)

		foreign, large, signing := next, next, next
		foreign.Shared = map[string][]byte{old.ca.File: []byte(read(t, newCA(t, "/etc/other").File))}
		refusal(m, provision.Check, foreign, old.ca.File+" is the CA of another cluster")
		large.DBSize = 1 << 50
		expect.Contains(t, fail.Hint(errorOf(m, provision.Check, large, "/var/lib/m1")), "free up space on that host")
		signing.Flags = append(signing.Flags, "--auth-token=jwt,priv-key=/etc/etcd/jwt.key")
		refusal(m, provision.Check, signing, "/etc/etcd/jwt.key is missing")

		listener, err := net.Listen("tcp", ownAddress+":2380")
		expect.NoError(t, err)
		defer listener.Close()
		refusal(m, provision.Check, next, "another program listens at "+ownAddress+":2380")
	})
}

func TestCheckNamesTheCertificatesThatWouldNotWork(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		ca := certifyM1(t)
		like, cas := []byte(read(t, pki+"/peer.crt")), []byte(read(t, ca.File))
		ca.Issue(t, "local")
		ca.Issue(t, "one-way", forM1, func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} })
		newCA(t, pki+"/other").Issue(t, "peer", forM1)
		var next provision.Member
		for _, name := range []string{"/peer", "/local", "/one-way", "/other/peer"} {
			next.Certificates = append(next.Certificates, provision.Certificate{
				CertFile: pki + name + ".crt", KeyFile: pki + name + ".key", URLs: []string{peerURL}, Like: like, CAs: cas,
			})
		}

		faults := do(m, provision.Check, next).Certificates
		expect.Equal(t, "fault of a sound one", faults[pki+"/peer.crt"], "")
		expect.Contains(t, faults[pki+"/local.crt"], "was issued for another host")
		expect.Contains(t, faults[pki+"/one-way.crt"], "incompatible key usage")
		expect.Contains(t, faults[pki+"/other/peer.crt"], "unknown authority")
	})
}
