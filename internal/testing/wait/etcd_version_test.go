package wait

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestForEtcdVersionWaitsUntilTheLastStepOfAStart(t *testing.T) {
	starts := map[string][]string{
		"etcd 3.5": {
			`{"etcdserver":"3.5.10","etcdcluster":"not_decided"}`,
			`{"etcdserver":"3.5.10","etcdcluster":"3.0.0"}`,
			`{"etcdserver":"3.5.10","etcdcluster":"3.5.0"}`,
		},
		"etcd 3.7": {
			`{"etcdserver":"3.7.4","etcdcluster":"not_decided","storage":"unknown"}`,
			`{"etcdserver":"3.7.4","etcdcluster":"3.0.0","storage":"3.5.0"}`,
			`{"etcdserver":"3.7.4","etcdcluster":"3.7.0","storage":"3.5.0"}`,
			`{"etcdserver":"3.7.4","etcdcluster":"3.7.0","storage":"3.7.0"}`,
		},
	}

	for name, replies := range starts {
		t.Run(name, func(t *testing.T) {
			var requests atomic.Int32
			member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				step := min(int(requests.Add(1)), len(replies))
				_, _ = io.WriteString(w, replies[step-1])
			}))
			defer member.Close()

			expect.NoError(t, ForEtcdVersion(t.Context(), etcdclient.Config{}, []string{member.URL}))

			expect.Equal(t, "requests", int(requests.Load()), len(replies))
		})
	}
}
