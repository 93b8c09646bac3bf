package provision

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/prometheus/procfs"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/mountpoint"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Model describes the existing, running member whose setup is copied to new members.
type Model struct {
	Name, Hostname string
	Addresses      []string // the IP addresses of the member's host

	// PeerURLs and SharedHosts are set by the caller from the member list. SharedHosts lists the hosts that appear in
	// the client URLs of several members.
	PeerURLs, SharedHosts []string

	// ServiceClients is set by the caller, if the new host gets a copy of the etcdha service.
	ServiceClients []ServiceClient

	Running     []string // all settings of the running etcd process
	Flags       []string // the running settings, with container paths translated to host paths
	CommandLine []string
	Setup       Setup // zero if the files cannot be copied, as when a script or a container starts etcd

	Image       string // "" unless etcd runs as a static pod
	Program     string // a path to the running binary on the member's host
	Installed   string // where the host has that binary; "" if only a container has it
	ProgramSum  string
	User, Group string // "" for root
	UID, GID    uint64 // the effective ids of the process

	// Public maps the name of a flag to the certificates or revocation lists in its file, in PEM.
	Public map[string][]byte
}

// healthcheck is the key of kubeadm's healthcheck client certificate in [Model.Public]. No etcd flag names this
// certificate. kubeadm stores it next to the CA, and etcdha uses it to connect.
const healthcheck = "healthcheck-client"

// describe returns the [Model] of a member that runs on this host.
func (*Local) describe(ctx context.Context, member datadir.Owner) (m Model, err error) {
	setup := etcdflags.OfHost("/")
	pid := host.Process(member.Cluster, quorum.ID(member.Member))
	flags := etcdflags.OfProcess(pid)
	if flags == nil {
		return m, errors.New("the process of its member cannot be read")
	}
	if own := setup.Owner(); own != member && own != (datadir.Owner{}) {
		return m, fail.Unsafef("%s runs another member: --ssh supports only the main etcd of a host", setup.Path)
	}

	process, err := procfs.NewProc(pid)
	if err != nil {
		return m, err
	}
	m.CommandLine, _ = process.CmdLine() // the command line was just read successfully
	m.Running = flags
	m.Flags = onHost(flags, func(name string) string { return pathOnHost(setup, pid, name) })
	m.Image = setup.Image
	m.Program = programOf(pid)
	m.Installed = installedPath(m.Program)
	m.Hostname, _ = os.Hostname()
	m.Name, _ = etcdflags.Value(flags, "name")

	status, statusErr := process.NewStatus()
	addresses, addressErr := host.Addresses()
	m.ProgramSum, err = sumOf(m.Program)
	if err := cmp.Or(statusErr, addressErr, err); err != nil {
		return m, err
	}

	m.UID, m.GID = status.UIDs[1], status.GIDs[1]
	m.Addresses = addresses
	m.User = nameOf(ctx, "passwd", m.UID)
	m.Group = nameOf(ctx, "group", m.GID)
	m.readFiles(setup, accountOf(pid, m.UID, m.GID))
	return m, m.readPublic()
}

// installedPath returns the path on this host of a running binary, or "". exe is its link in /proc.
func installedPath(exe string) string {
	name, _ := os.Readlink(exe) // after an error, the comparison fails
	running, _ := os.Stat(exe)
	installed, _ := os.Stat(name)
	if !os.SameFile(running, installed) {
		return ""
	}
	return name
}

// pathOnHost converts a path of a member's process to the path on the host, or returns "". The mounts of the process decide if
// the host has no unit or manifest, as after docker run.
func pathOnHost(setup *etcdflags.Setup, pid int, name string) string {
	if setup.Path != "" || !filepath.IsAbs(name) {
		return setup.OnHost(name)
	}
	return mountpoint.Outside(pid, name)
}

// nameOf returns the name of a user or group. It returns "" for root, and the numeric id if the account has no name.
func nameOf(ctx context.Context, database string, id uint64) string {
	if id == 0 {
		return ""
	}

	entry, _ := output(ctx, "getent", database, fmt.Sprint(id))
	name, _, _ := strings.Cut(entry, ":")
	return cmp.Or(name, fmt.Sprint(id))
}

func (m *Model) readPublic() (err error) {
	m.Public = make(map[string][]byte)
	for name, file := range etcdflags.Each(m.Flags) {
		if strings.HasSuffix(name, "cert-file") || isSharedFile(name) {
			m.Public[name], err = publicPart(file)
			if err != nil {
				return err
			}
		}
	}

	m.Public[healthcheck], _ = publicPart(healthcheckFile(m.Flags) + ".crt") // the file is usually missing
	return nil
}

// isSharedFile reports whether a flag names a public file that is the same for all members.
func isSharedFile(flag string) bool {
	return strings.HasSuffix(flag, "trusted-ca-file") || strings.HasSuffix(flag, "crl-file")
}

func healthcheckFile(flags []string) string {
	ca, _ := etcdflags.Value(flags, "trusted-ca-file")
	return filepath.Join(filepath.Dir(ca), healthcheck)
}

// publicPart returns the certificates and revocation lists in a file, without any private keys.
func publicPart(name string) (public []byte, _ error) {
	data, err := textfile.Read(name)
	if _, parseErr := x509.ParseRevocationList(data); parseErr == nil { // a revocation list in DER format
		return data, nil
	}

	for block, rest := pem.Decode(textfile.Decode(data)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == certificateBlock || block.Type == "X509 CRL" {
			public = append(public, pem.EncodeToMemory(block)...)
		}
	}
	return public, err
}

func sumOf(name string) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()

	sum := sha256.New()
	_, err = io.Copy(sum, f)
	return hex.EncodeToString(sum.Sum(nil)), err
}

// Member describes everything that a host needs to run a new member.
type Member struct {
	Setup
	IsOwn      bool   // the host has its own unit or manifest
	ProgramSum string // the SHA-256 of [Setup.Binary]

	User, Group  string
	UID, GID     uint64 // the ids for these accounts if they have to be created, or 0 for any
	Certificates []Certificate
	Shared       map[string][]byte // CAs and revocation lists, by path
	DBSize       int64             // in bytes

	// Replaces lists the members whose old data may be found on the host without causing an error. The list includes the
	// new member itself.
	Replaces []datadir.Owner
}

// MemberWith returns a new member with the given setup. The member has the same user and the same kinds of certificates as m.
//
// The second argument lists the names of the new member and its host. The third argument lists the names and addresses of the
// existing members and their hosts.
func (m *Model) MemberWith(setup Setup, own, others []string) Member {
	flags := setup.Flags
	n := Member{Setup: setup, ProgramSum: m.ProgramSum, User: m.User, Group: m.Group, UID: m.UID, GID: m.GID}
	n.Shared = make(map[string][]byte)

	add := func(kind, certFile, keyFile string) {
		ca := "trusted-ca-file"
		urls := "advertise-client-urls"
		if strings.HasPrefix(kind, "peer-") {
			ca = "peer-trusted-ca-file"
			urls = "initial-advertise-peer-urls"
		}
		if len(m.Public[ca]) == 0 && verify(m.Public[kind], m.Public["peer-trusted-ca-file"], x509.ExtKeyUsageAny) == nil {
			// The existing member may have no client CA, if its etcd does not require client certificates. The peer CA has
			// signed this certificate, so use the peer CA instead.
			ca = "peer-trusted-ca-file"
		}

		i := slices.IndexFunc(n.Certificates, func(c Certificate) bool { return c.CertFile == certFile })
		if i < 0 {
			c := Certificate{CertFile: certFile, KeyFile: keyFile, Like: m.Public[kind], CAs: m.Public[ca], Own: own, Others: others}
			c.CAFile, _ = etcdflags.Value(m.Flags, ca)
			c.IsOptional = kind == healthcheck
			c.IsOfClient = kind == healthcheck
			_, c.KeepsName = etcdflags.Value(flags, "peer-cert-allowed-cn")
			i = len(n.Certificates)
			n.Certificates = append(n.Certificates, c)
		}

		if !strings.Contains(kind, "client") {
			n.Certificates[i].ServesClients = n.Certificates[i].ServesClients || kind == "cert-file"
			n.Certificates[i].URLs = append(n.Certificates[i].URLs, etcdflags.Values(flags, urls)...)
		}
	}

	for name, file := range etcdflags.Each(flags) {
		switch {
		case len(m.Public[name]) == 0:
		case isSharedFile(name):
			n.Shared[file] = m.Public[name]
		default:
			key, _ := etcdflags.Value(flags, strings.TrimSuffix(name, "cert-file")+"key-file")
			add(name, file, key)
		}
	}

	if file := healthcheckFile(flags); len(m.Public[healthcheck]) > 0 && filepath.IsAbs(file) {
		add(healthcheck, file+".crt", file+".key")
	}
	n.addServiceClients(m, own, others)
	return n
}
