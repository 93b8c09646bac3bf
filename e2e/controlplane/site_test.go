//go:build linux

package controlplane

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// site is a control plane: hosts with apiservers, cp1 and cp2, and hosts with
// etcd only, e1, e2 and so on.
type site struct {
	t      *testing.T
	cps    []*host
	etcds  []*host
	agents []*command
	client *http.Client // with the certificate of a super-admin
}

// newSite boots hosts in their own network, and creates their certificates. Nothing runs on them yet.
func newSite(t *testing.T, etcds int) *site {
	t.Helper()
	s := &site{t: t}
	network := newNetwork(t)
	for i := range 2 {
		s.cps = append(s.cps, newHost(t, fmt.Sprintf("cp%d", i+1), fmt.Sprintf("%s.%d", network, 10+i)))
	}
	for i := range etcds {
		s.etcds = append(s.etcds, newHost(t, fmt.Sprintf("e%d", i+1), fmt.Sprintf("%s.%d", network, 21+i)))
	}
	for _, h := range s.hosts() {
		h.certificates(s.cps[0])
	}
	s.client = newClient(t, s.cps[0].read(superAdmin))
	return s
}

// external starts a control plane with an external etcd, which has members on the first hosts.
func external(t *testing.T, members, hosts int) *site {
	t.Helper()
	s := newSite(t, hosts)
	s.startEtcds(s.etcds[:members]...)
	s.startAPIServers(externalEtcd(clientURLs(s.etcds[:members]...)))
	return s
}

// stacked starts a control plane with a member of etcd on each of its hosts, and a third one on e1, so that
// one member can fail.
func stacked(t *testing.T, hosts int) *site {
	t.Helper()
	s := newSite(t, hosts)
	members := append(slices.Clone(s.cps), s.etcds[0])
	s.startEtcds(members...)
	s.startAPIServers(localEtcd("", "new"))
	return s
}

func (s *site) hosts() []*host { return append(slices.Clone(s.cps), s.etcds...) }

// startEtcds starts a new cluster.
func (s *site) startEtcds(members ...*host) {
	s.t.Helper()
	var peers []string
	for _, h := range members {
		peers = append(peers, h.peer())
	}
	for _, h := range members {
		h.startEtcd(strings.Join(peers, ","), "new")
	}
}

// startAPIServers starts the apiservers, and waits until they are in default/kubernetes.
func (s *site) startAPIServers(etcd string) {
	s.t.Helper()
	for _, h := range s.cps {
		h.startAPIServer(etcd)
	}
	s.awaitAPIServers()
}

func (s *site) awaitAPIServers() {
	s.t.Helper()
	for _, h := range s.cps {
		s.awaitReady(s.t, h)
	}
	wait.Until(s.t, "default/kubernetes names both", func(context.Context) error {
		_, body, err := s.get(s.cps[0], "/api/v1/namespaces/default/endpoints/kubernetes")
		if err != nil {
			return err
		}
		return contains(body, s.cps[0].address, s.cps[1].address)
	})
}

// newClient returns a client with the certificates of a kubeconfig.
func newClient(t *testing.T, kubeconfig string) *http.Client {
	t.Helper()
	var config struct {
		Clusters []struct {
			Cluster struct {
				CA string `json:"certificate-authority-data"`
			} `json:"cluster"`
		} `json:"clusters"`
		Users []struct {
			User struct {
				Cert string `json:"client-certificate-data"`
				Key  string `json:"client-key-data"`
			} `json:"user"`
		} `json:"users"`
	}
	expect.NoError(t, yaml.Unmarshal([]byte(kubeconfig), &config))

	decode := func(s string) []byte {
		data, err := base64.StdEncoding.DecodeString(s)
		expect.NoError(t, err)
		return data
	}
	pair, err := tls.X509KeyPair(decode(config.Users[0].User.Cert), decode(config.Users[0].User.Key))
	expect.NoError(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(decode(config.Clusters[0].Cluster.CA))

	transport := &http.Transport{
		TLSClientConfig: &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, MinVersion: tls.VersionTLS12},
		// One connection for each request: an old process must not answer on a kept one.
		DisableKeepAlives: true,
	}
	return &http.Client{Transport: transport}
}

// requestLimit allows for an election of etcd on a busy machine. A request to an apiserver that is down fails
// at once.
const requestLimit = 10 * time.Second

// ask sends a request to the apiserver of a host.
func (s *site) ask(ctx context.Context, h *host, method, path, body string) (int, string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "https://"+h.address+":6443"+path, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := s.client.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(data), err
}

func (s *site) get(h *host, path string) (int, string, error) {
	return s.ask(s.t.Context(), h, http.MethodGet, path, "")
}

// answer repeats a request until the apiserver has carried it out or refused it. Any request can fail while etcd elects a leader.
func (s *site) answer(t *testing.T, h *host, method, path, body string) (code int, answer string) {
	t.Helper()
	tries := 0
	wait.Until(t, method+" "+path+" on "+h.name, func(context.Context) (err error) {
		tries++
		if code, answer, err = s.ask(t.Context(), h, method, path, body); err != nil {
			return err
		}
		return wait.That(code < http.StatusInternalServerError && code != http.StatusTooManyRequests, "status %d: %s", code, answer)
	})
	created := method == http.MethodPost && code == http.StatusConflict
	deleted := method == http.MethodDelete && code == http.StatusNotFound
	if tries > 1 && (created || deleted) {
		return http.StatusOK, "" // only the answer to an earlier try was lost
	}
	return code, answer
}

// responds returns an error unless the apiserver of a host answers a GET with that status.
func (s *site) responds(h *host, path string, want int) error {
	code, body, err := s.get(h, path)
	if err != nil {
		return err
	}
	return wait.That(code == want, "status %d: %.2000s", code, body)
}

// checkReady returns an error unless the apiserver of a host is ready.
func (s *site) checkReady(h *host) error { return s.responds(h, "/readyz", http.StatusOK) }

func (s *site) awaitReady(t *testing.T, h *host) {
	t.Helper()
	wait.Until(t, "the apiserver of "+h.name+" is ready", func(context.Context) error { return s.checkReady(h) })
}

const configMaps = "/api/v1/namespaces/default/configmaps"
