//go:build linux

package nodes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/e2e/lab"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

const (
	writePause = time.Second
	writeLimit = 10 * time.Second
	// longestGap is less than the 30 s that kubelet gives an apiserver to end: a restart that the load balancer does not hide takes longer.
	longestGap = 25 * time.Second
)

// A writer creates ConfigMaps through the load balancer, one after the other, and remembers the acknowledged ones.
type writer struct {
	cluster *cluster
	client  *http.Client
	cancel  context.CancelFunc
	ended   chan struct{}

	mayPause atomic.Bool // the test has stopped the writes, so that the time does not count as a gap
	failed   atomic.Int64
	gap      time.Duration // the longest time without an acknowledged write

	mu           sync.Mutex
	acknowledged []write
}

// A write is a ConfigMap whose creation was acknowledged.
type write struct {
	name     string
	revision int64
	at       time.Time
}

func (w write) String() string {
	return fmt.Sprintf("%s (revision %d, at %s)", w.name, w.revision, w.at.Format(time.TimeOnly))
}

// take returns the acknowledged writes, and forgets them.
func (w *writer) take() []write {
	w.mu.Lock()
	defer w.mu.Unlock()
	taken := w.acknowledged
	w.acknowledged = nil
	return taken
}

// startWriter starts a writer with the admin.conf of a node. It runs until [writer.stop].
func (c *cluster) startWriter(n *node) *writer {
	c.t.Helper()
	ctx, cancel := context.WithCancel(c.t.Context())
	transport := &http.Transport{DialContext: c.dial, TLSClientConfig: n.adminTLS(), ForceAttemptHTTP2: true} // as clients of Kubernetes do
	w := &writer{cluster: c, client: &http.Client{Transport: transport, Timeout: writeLimit}, cancel: cancel, ended: make(chan struct{})}
	go w.run(ctx)
	c.t.Cleanup(func() { <-w.ended })
	return w
}

func (n *node) adminTLS() *tls.Config {
	n.t.Helper()
	var config struct {
		Users []struct {
			User struct {
				Cert []byte `json:"client-certificate-data"`
				Key  []byte `json:"client-key-data"`
			}
		}
	}
	expect.NoError(n.t, yaml.Unmarshal([]byte(n.read("/etc/kubernetes/admin.conf")), &config))
	cert, err := tls.X509KeyPair(config.Users[0].User.Cert, config.Users[0].User.Key)
	expect.NoError(n.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(n.read("/etc/kubernetes/pki/ca.crt")))
	return &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: roots}
}

func (w *writer) run(ctx context.Context) {
	defer close(w.ended)
	defer w.client.CloseIdleConnections()
	last, isFailing := time.Now(), false
	for i := 0; ctx.Err() == nil; i++ {
		name := fmt.Sprint("written-", i)
		revision, err := w.create(ctx, name)
		if w.mayPause.Load() {
			last = time.Now()
		}
		w.gap = max(w.gap, time.Since(last))
		switch {
		case err == nil:
			last = time.Now()
			w.mu.Lock()
			w.acknowledged = append(w.acknowledged, write{name, revision, last})
			w.mu.Unlock()
		case ctx.Err() == nil:
			w.failed.Add(1)
			if !isFailing {
				w.cluster.logf("writes begin to fail: %v", err)
			}
		}
		isFailing = err != nil
		time.Sleep(writePause)
	}
}

func (w *writer) create(ctx context.Context, name string) (revision int64, err error) {
	body := strings.NewReader(fmt.Sprintf(`{"metadata":{"name":%q}}`, name))
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+lab.Endpoint+"/api/v1/namespaces/default/configmaps", body)
	if err != nil {
		return 0, err
	}
	request.Header.Set("Content-Type", "application/json")

	response, err := w.client.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()

	answer, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusCreated {
		return 0, fmt.Errorf("%s: %s", response.Status, answer)
	}

	var created struct {
		Metadata struct {
			Revision int64 `json:"resourceVersion,string"`
		}
	}
	err = errors.Join(err, json.Unmarshal(answer, &created))
	return created.Metadata.Revision, err
}

// stop ends the writing. It checks that the API never was away, and that the apiserver of each node has every acknowledged write.
func (w *writer) stop(nodes ...*node) {
	t := w.cluster.t
	t.Helper()
	w.cancel()
	<-w.ended
	w.cluster.logf("%d writes were acknowledged, and %d have failed; the longest gap was %v",
		len(w.acknowledged), w.failed.Load(), w.gap.Round(time.Millisecond))
	if w.gap > longestGap || len(w.acknowledged) == 0 {
		t.Errorf("no write was acknowledged for %v", w.gap)
	}
	for _, n := range nodes {
		there := strings.Fields(n.must("kubectl --server=https://" + n.address + ":6443 get configmaps -o jsonpath='{.items[*].metadata.name}'"))
		lost := slices.DeleteFunc(slices.Clone(w.acknowledged), func(w write) bool { return slices.Contains(there, w.name) })
		if len(lost) > 0 {
			t.Errorf("%s lacks acknowledged writes: %v", n.name, lost)
		}
	}
}
