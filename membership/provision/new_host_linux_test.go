package provision_test

import (
	"crypto/x509"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/provision"
)

func makeReadOnly(t *testing.T, dir string) {
	t.Helper()
	expect.NoError(t, os.MkdirAll(dir, 0o755))
	expect.NoError(t, unix.Mount("tmpfs", dir, "tmpfs", unix.MS_RDONLY, ""))
}

func TestProgramGoesWhereTheFirstHostHasIt(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		for like, want := range map[string]string{
			"/opt/bin/etcd":         "/opt/bin/etcd",
			"/srv/tools/etcd-3.7":   "/srv/tools/etcd",
			"":                      "/usr/local/bin/etcd",
			"/usr/bin/etcd":         "/usr/local/bin/etcd",
			"/home/ann/go/bin/etcd": "/usr/local/bin/etcd",
			"/tmp/go-build1/etcd":   "/usr/local/bin/etcd",
		} {
			expect.Equal(t, "place for "+like, do(m, provision.PlaceEtcd, like), want)
		}

		makeReadOnly(t, "/usr/local")
		expect.Equal(t, "place with a read-only /usr", do(m, provision.PlaceEtcd, "/usr/local/bin/etcd"), "/opt/bin/etcd")
		copied := provision.Member{Setup: provision.Setup{Binary: provision.Program}, ProgramSum: "sum"}
		refusal(m, provision.Check, copied, "cannot install etcd as /usr/local/bin/etcd: the file system is read-only")

		makeReadOnly(t, "/opt")
		refusal(m, provision.PlaceEtcd, "", "read-only file system: /usr/local/bin/etcd, /opt/bin/etcd")
	})
}

func TestMemberBehindNATListensAtItsOwnAddress(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		const public = "https://203.0.113.2"
		for _, advertised := range []string{otherAddress, "203.0.113.1"} { // the model need not be behind NAT
			flags := []string{"--listen-peer-urls=https://" + otherAddress + ":2380", "--advertise-client-urls=https://" + advertised + ":2379"}
			n := newcomerWith("")
			n.PeerURLs = []string{public + ":2380"}
			n.IsBehindNAT = true
			n.Model.PeerURLs = []string{"https://" + advertised + ":2380"}
			n.Model.Addresses = []string{otherAddress}
			n.Model.Running = flags

			settings := etcdflags.Map(do(m, provision.PlanSetup, n).Flags)
			expect.Equal(t, "listens at", settings["listen-peer-urls"], "https://"+ownAddress+":2380")
			expect.Equal(t, "advertises to peers", settings["initial-advertise-peer-urls"], public+":2380")
			expect.Equal(t, "advertises to clients", settings["advertise-client-urls"], public+":2379")
		}
	})
}

func TestGeneratedUnitNamesOnlyAccountsThatCanBeCreated(t *testing.T) {
	for _, c := range []struct {
		model provision.Model
		want  [2]string
	}{
		{provision.Model{}, [2]string{"", ""}},
		{provision.Model{User: "db", Group: "data"}, [2]string{"db", "data"}},
		{provision.Model{User: "42413", Group: "42413"}, [2]string{"etcd", "etcd"}},
		{provision.Model{User: "1001"}, [2]string{"etcd", ""}},
		{provision.Model{User: "db", Group: "1001"}, [2]string{"db", "db"}},
		{provision.Model{User: "1001", Group: "1001", Image: "etcd:3.7"}, [2]string{"", ""}},
	} {
		user, group := c.model.AccountsForUnit()
		expect.Equal(t, "accounts for "+c.model.User+":"+c.model.Group, [2]string{user, group}, c.want)
	}
}

func TestServiceOfANewHostGetsItsClientCertificate(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		clients := newCA(t, "/etc/clients")
		clients.Issue(t, "backup", forClient)
		newCA(t, "/etc/others").Issue(t, "backup", forClient)
		write(t, "/etc/etcdha/secrets/client.crt", read(t, "/etc/clients/backup.crt"))

		for _, stem := range []string{"/etc/clients/backup", "/etc/etcdha/secrets/client", "/etc/others/backup"} {
			m.Service.Clients = append(m.Service.Clients, etcdclient.Config{Cert: stem + ".crt", Key: stem + ".key"})
		}
		model := provision.Model{
			Flags: []string{"--trusted-ca-file=" + clients.File}, Public: map[string][]byte{"trusted-ca-file": []byte(read(t, clients.File))},
			ServiceClients: do(m, provision.Look, "").ServiceClients,
		}

		needed := model.MemberWith(provision.Setup{}, []string{"m2"}, nil).Certificates
		if len(needed) != 1 {
			t.Fatalf("the new host needs %d certificates, want only the one of this cluster that is no secret of the service", len(needed))
		}
		c := needed[0]
		expect.Equal(t, "file", c.CertFile, "/etc/clients/backup.crt")
		expect.Equal(t, "is optional", c.IsOptional, false)

		c.PublicKey = do(m, provision.MakeKey, c)
		issued := textfile.Certificates(do(m, provision.Sign, c))[0]
		expect.NoError(t, issued.CheckSignatureFrom(textfile.Certificates(c.CAs)[0]))
		expect.Equal(t, "usages", issued.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth})
	})
}
