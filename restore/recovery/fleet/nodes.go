package fleet

import (
	"context"
	"time"

	"github.com/etcdha/etcdha/restore/recovery"
)

// Nodes returns the Nodes, from a host that serves.
func (f *Fleet) Nodes(ctx context.Context) (nodes []recovery.Node, err error) {
	for _, c := range f.hosts {
		if c.report.Etcd.Serving != nil {
			err = c.decode(ctx, f.withLogin(etcdha(time.Minute, "recover", "look", "--nodes"), c), &nodes)
			break
		}
	}
	return nodes, err
}
