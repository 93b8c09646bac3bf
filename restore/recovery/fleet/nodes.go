package fleet

import (
	"context"
	"time"

	"github.com/etcdha/etcdha/restore/recovery"
)

// Nodes reads the Kubernetes Nodes from the first host whose etcd is serving.
func (f *Fleet) Nodes(ctx context.Context) (nodes []recovery.Node, err error) {
	for _, c := range f.hosts {
		if c.report.Etcd.Serving != nil {
			err = c.decode(ctx, f.withLogin(etcdha(time.Minute, "recover", "look", "--nodes"), c), &nodes)
			break
		}
	}
	return nodes, err
}
