package provision

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
)

// Moves maps old IP addresses to new addresses. An address is never both old and new.
type Moves map[string]string

// addressWords matches candidates for IPv4 and IPv6 addresses. The patterns match whole words, so that 10.0.0.1 is not
// found inside 10.0.0.12, a DNS name or a subnet.
var addressWords = []*regexp.Regexp{regexp.MustCompile(`[\w.-]+(/\d+)?`), regexp.MustCompile(`[\w:]+(/\d+)?`)}

// Apply replaces the old addresses in text with the new addresses.
func (m Moves) Apply(text string) string {
	for _, words := range addressWords {
		text = words.ReplaceAllStringFunc(text, func(word string) string { return cmp.Or(m[word], word) })
	}
	return text
}

// ApplyAll calls [Moves.Apply] on each URL and returns the results.
func (m Moves) ApplyAll(urls []string) (moved []string) {
	for _, url := range urls {
		moved = append(moved, m.Apply(url))
	}
	return moved
}

// A Move is the request for [Readdress].
type Move struct {
	Moves        Moves
	Certificates []Certificate // found by [FindOutdated] and signed by [Sign]
}

// findOutdated returns the etcd and kube-apiserver certificates that contain an old address of this host but lack the
// new address. The replacement certificates keep the existing keys and names.
func (*Local) findOutdated(_ context.Context, moves Moves) (all []Certificate, _ error) {
	own, err := host.Addresses()
	if err != nil {
		return nil, err
	}

	for file, caFile := range servingCertificates() {
		c := Certificate{CertFile: file, CAFile: caFile}
		c.Like, _ = publicPart(file) // the file is missing if TLS is off
		c.CAs, _ = publicPart(caFile)
		chain := textfile.Certificates(c.Like)
		if len(chain) == 0 {
			continue
		}

		var added []string
		for _, ip := range chain[0].IPAddresses {
			c.Own = append(c.Own, ip.String())
			if to := moves[ip.String()]; slices.Contains(own, to) && chain[0].VerifyHostname(to) != nil {
				added = append(added, to)
			}
		}

		if len(added) > 0 {
			c.Own = append(added, c.Own...)
			c.PublicKey = chain[0].RawSubjectPublicKeyInfo
			all = append(all, c)
		}
	}

	return all, nil
}

// servingCertificates returns the certificate files that must contain this host's address, each mapped to its CA file.
func servingCertificates() map[string]string {
	setup := etcdflags.OfHost("/")
	file := func(flag string) string { return setup.OnHost(setup.Value(flag)) }
	all := map[string]string{
		file("cert-file"):             cmp.Or(file("trusted-ca-file"), file("peer-trusted-ca-file")),
		file("peer-cert-file"):        file("peer-trusted-ca-file"),
		file("peer-client-cert-file"): file("peer-trusted-ca-file"),
	}

	if f := host.FindAPIServer(); f != nil {
		cert, _ := f.Value("--tls-cert-file")
		ca, _ := f.Value("--client-ca-file")
		all[f.HostPath(cert)] = f.HostPath(ca)
	}
	return all
}

// readdress writes the new addresses into the certificates and settings of this host. etcd and kube-apiserver must
// already be stopped.
func (l *Local) readdress(ctx context.Context, m Move) (None, error) {
	for _, c := range m.Certificates {
		if err := rewrite(c.CertFile, c.replaceLeaf); err != nil {
			return None{}, err
		}
	}

	for _, name := range append(filesWithAddresses(), l.Service.Config) {
		if err := rewrite(name, m.Moves.Apply); err != nil {
			return None{}, err
		}
	}

	return None{}, host.RestartRunning(ctx, "kubelet", "etcdha")
}

// replaceLeaf replaces the first certificate in a PEM text with the newly issued certificate. It keeps any private key
// and intermediate certificates in the text.
func (c Certificate) replaceLeaf(text string) string {
	first := regexp.MustCompile(`(?s)-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----`).FindString
	return strings.Replace(text, first(text), first(string(c.Issued)), 1)
}

// filesWithAddresses lists the control-plane and kubelet configuration files, at the paths that kubeadm and Kubespray use.
func filesWithAddresses() []string {
	names := []string{
		host.KubeletSettings, "/var/lib/kubelet/kubeadm-flags.env", "/etc/default/kubelet", "/etc/sysconfig/kubelet",
		"/etc/kubernetes/kubelet.env", "/etc/kubernetes/kubelet-config.yaml",
		staticpod.Find(host.Root, "kube-controller-manager"), staticpod.Find(host.Root, "kube-scheduler"),
	}
	if f := host.FindAPIServer(); f != nil {
		names = append(names, f.Path)
	}
	return slices.Concat(names, kubeadm.Kubeconfigs(), etcdflags.OfHost("/").Files())
}

// rewrite applies an edit function to the content of a file, and preserves the owner and mode. It ignores a missing file.
func rewrite(name string, change func(string) string) error {
	data, err := textfile.Read(name)
	switch text := string(data); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil || change(text) == text:
		return err
	default:
		return host.WriteFile(name, change(text))
	}
}
