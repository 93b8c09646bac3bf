package fleet

import (
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/restore/recovery"
)

// Endpoint checks the controlPlaneEndpoint from each host with a ready kube-apiserver.
func (f *Fleet) Endpoint(ctx context.Context) recovery.Endpoint {
	ready := slices.DeleteFunc(slices.Clone(f.hosts), func(c *hostConn) bool { return !c.report.APIServer.Ready })
	found := make([]recovery.Endpoint, len(ready))
	errs := parallel(ready, func(c *hostConn) error {
		return c.decode(ctx, f.withLogin(etcdha(time.Minute, "recover", "look", "--public-address"), c), &found[slices.Index(ready, c)])
	})

	for i, err := range errs {
		if err != nil {
			found[i] = recovery.Endpoint{State: recovery.EndpointUnknown, Reason: ready[i].report.Name + ": " + err.Error()}
		}
	}
	return recovery.JudgeEndpoint(found)
}
