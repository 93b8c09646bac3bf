package restore

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/kubeprocess"
)

var apiserverHint = advice.Hintf("stop every kube-apiserver first (on its host: %s); "+
	"otherwise, its caches and the controllers would act on objects that etcd no longer has. --apiserver-stopped skips this check",
	advice.Command("etcdha host stop apiserver"))

// CheckNoAPIServer returns [fail.ErrUnsafe] if a kube-apiserver runs on this host or answers at url, which may be
// empty. An apiserver that kept running during a restore would serve cached objects that no longer exist in etcd.
func CheckNoAPIServer(ctx context.Context, url string) error {
	if pid := kubeprocess.Find("/proc", kubeprocess.IsAPIServer); pid != "" {
		return fail.WithHint(fail.Unsafef("a kube-apiserver is running on this host (process %s)", pid), "%s", apiserverHint)
	}
	if url == "" {
		return nil
	}
	return checkNotAnswering(ctx, url)
}

func checkNotAnswering(ctx context.Context, url string) error {
	if !strings.HasPrefix(url, "https://") && !strings.HasPrefix(url, "http://") {
		return fail.WithHint(fail.Usagef("--apiserver %q is not a URL", url), "for example https://127.0.0.1:6443")
	}

	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()

	// An apiserver that cannot reach etcd may be too slow to answer. Treat a server as running if it accepts the
	// connection and keeps it open.
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		ConnectDone: func(_, _ string, err error) {
			if err == nil {
				connected.Store(true)
			}
		},
	})
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(url, "/")+"/readyz", nil)
	if err != nil {
		return fail.Usagef("--apiserver: %v", err)
	}

	// Any response proves that a server is running, so its certificate need not be verified.
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}} //nolint:gosec // see above
	resp, err := client.Do(req)
	if err != nil {
		hangs := connected.Load() && errors.Is(err, context.DeadlineExceeded)
		if !hangs && !speaksTLS(err) {
			return nil // no server is running, or only a load balancer without backends
		}
	} else {
		_ = resp.Body.Close()
	}

	return fail.WithHint(fail.Unsafef("cannot restore while a kube-apiserver answers at %s", url), "%s", apiserverHint)
}

// speaksTLS reports whether err is a TLS error that proves that a server answered.
func speaksTLS(err error) bool {
	_, alert := errors.AsType[tls.AlertError](err)
	_, header := errors.AsType[tls.RecordHeaderError](err)
	return alert || header || strings.Contains(err.Error(), "remote error: tls")
}
