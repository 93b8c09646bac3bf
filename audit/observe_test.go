package audit

import (
	"context"
	"net/http/httptrace"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
)

// A panic in a goroutine that asks a server would end the daemon. The observation of the source gets it, and recovers.
func TestPanicInAProbeReachesTheCaller(t *testing.T) {
	c := newCluster(t)
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{ConnectStart: func(string, string) { panic("a bug") }})
	seen := &observation{servers: []server{{address: c.Listener.Addr().String()}}, etcdPorts: []port{{url: c.URL}}}
	for what, knock := range map[string]func(context.Context){"apiservers": seen.probeServers, "etcd": seen.probeEtcd} {
		err := func() (err error) {
			defer fail.Catch(&err)
			knock(ctx)
			return nil
		}()
		if err == nil || err.Error() != "panic: a bug" {
			t.Errorf("%s: got %v", what, err)
		}
	}
}
