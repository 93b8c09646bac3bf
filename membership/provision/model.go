package provision

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"
	"github.com/prometheus/procfs"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Model is a running member, from which new ones are made.
type Model struct {
	membership.Template
	Image       string // "" unless it is a static pod
	Program     string // a path on its host that leads to the running binary
	ProgramSum  string
	User, Group string // "" for root, and for the group of the user
	// Public has the certificates and revocation lists in PEM, by the flag that names their file.
	Public map[string][]byte
	// Omitted names the settings of its unit or pod that a new member does not get.
	Omitted []string
}

// healthcheck stands for a flag in [Model.Public]. kubeadm puts this certificate beside the CA, and etcdha connects with it.
const healthcheck = "healthcheck-client"

// runtimeVariable matches the variables that tune etcd without being a flag.
var runtimeVariable = regexp.MustCompile(`^(GO[A-Z]+|GRPC_\w+|SSL_CERT_\w+|TZ|ETCD_UNSUPPORTED_ARCH|(?i:(https?|no)_proxy))=`)

// dependency matches the settings of a unit that keep it from starting without something else on its host.
var dependency = regexp.MustCompile(`^(Requi|BindsTo|Condition|Assert)`)

func (*Local) describe(ctx context.Context, member datadir.Owner) (m Model, err error) {
	setup, pid := etcdflags.OfHost("/"), host.Process(member.Cluster, quorum.ID(member.Member))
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
	m.CommandLine, _ = process.CmdLine() // both were just read
	variables, _ := process.Environ()
	m.Variables = slices.DeleteFunc(variables, func(v string) bool { return !runtimeVariable.MatchString(v) })
	m.Flags, m.Image, m.Program = onHost(setup, flags), setup.Image, programOf(pid)
	if m.ProgramSum, err = sumOf(m.Program); err != nil {
		return m, err
	}
	m.IsUnit = setup.Path != "" && setup.Image == ""
	if m.IsUnit {
		err = m.readUnit(ctx, setup.Name)
	} else if setup.Image != "" {
		m.Omitted = []string{"the pod's resources, securityContext, log files and further volumes"}
	}
	if err == nil {
		err = m.readPublic()
	}
	return m, err
}

// readUnit takes the section Service with its drop-ins, except for what starts etcd.
func (m *Model) readUnit(ctx context.Context, name string) error {
	text, err := output(ctx, "systemctl", "cat", name)
	if err != nil {
		return err
	}
	options, err := unit.DeserializeOptions(strings.NewReader(text + "\n"))
	for _, o := range options {
		switch {
		case o.Section == "Unit" && dependency.MatchString(o.Name):
			m.Omitted = append(m.Omitted, o.Name+"=")
		case o.Section != "Service", slices.Contains([]string{"ExecStart", "Type", "Environment", "EnvironmentFile"}, o.Name):
		case strings.HasPrefix(o.Name, "Exec"), o.Name == "WorkingDirectory": // they need files of that host
			m.Omitted = append(m.Omitted, o.Name+"=")
		case o.Name == "User":
			m.User = o.Value
		case o.Name == "Group":
			m.Group = o.Value
		default:
			m.Directives = append(m.Directives, o.Name+"="+o.Value)
		}
	}
	if m.User != "" {
		m.Directives = append(m.Directives, "User="+m.User)
	}
	if m.Group != "" {
		m.Directives = append(m.Directives, "Group="+m.Group)
	}
	return err
}

func (m *Model) readPublic() (err error) {
	m.Public = make(map[string][]byte)
	for name, file := range etcdflags.Each(m.Flags) {
		if strings.HasSuffix(name, "cert-file") || isSharedFile(name) {
			if m.Public[name], err = publicPart(file); err != nil {
				return err
			}
		}
	}
	m.Public[healthcheck], _ = publicPart(healthcheckFile(m.Flags) + ".crt") // most hosts have none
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

// publicPart returns a file without its private keys.
func publicPart(name string) (public []byte, _ error) {
	data, err := textfile.Read(name)
	if _, notList := x509.ParseRevocationList(data); notList == nil { // in DER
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

// Member is all that the host of a new member needs.
type Member struct {
	Flags      []string
	File, Text string // the unit or the manifest to write; "" if the host has its own
	ProgramSum string // of the binary for that unit

	User, Group  string
	Certificates []Certificate
	Shared       map[string][]byte // CAs and revocation lists, by path
	DBSize       int64             // bytes
	// Replaces has the members of the cluster whose data may be on the host, the new one included.
	Replaces []datadir.Owner
}

// MemberWith returns a member with these flags, and with the user and the kinds of certificate of the model. own has the names
// of the member and its host, and others the names and addresses of the existing members and their hosts.
func (m *Model) MemberWith(flags, own, others []string) Member {
	n := Member{Flags: flags, User: m.User, Group: m.Group, Shared: make(map[string][]byte)}
	add := func(kind, certFile, keyFile string) {
		ca, urls := "trusted-ca-file", "advertise-client-urls"
		if strings.HasPrefix(kind, "peer-") {
			ca, urls = "peer-trusted-ca-file", "initial-advertise-peer-urls"
		}
		i := slices.IndexFunc(n.Certificates, func(c Certificate) bool { return c.CertFile == certFile })
		if i < 0 {
			c := Certificate{CertFile: certFile, KeyFile: keyFile, Like: m.Public[kind], CAs: m.Public[ca], Own: own, Others: others}
			c.CAFile, _ = etcdflags.Value(m.Flags, ca)
			c.IsOptional = kind == healthcheck
			_, c.KeepsName = etcdflags.Value(flags, "peer-cert-allowed-cn")
			i, n.Certificates = len(n.Certificates), append(n.Certificates, c)
		}
		if !strings.Contains(kind, "client") {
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
	return n
}
