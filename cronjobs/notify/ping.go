package notify

import (
	"context"
	"errors"
	"net/http"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
)

// pingTries is small, because a late ping would hide the failures since its run.
const pingTries = 4

// ping is a pending report of a successful run.
type ping struct {
	cluster string
	job     config.Job
}

// Ping reports a successful run to the monitor of its job, a dead man's switch, by a GET of its URL. It does nothing if the
// job has none, and does not block. [Notifier.Run] sends it.
func (n *Notifier) Ping(cluster string, job config.Job) {
	if job.Ping == "" {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pings = append(n.pings, ping{cluster, job})
	n.wakeUp()
}

func (n *Notifier) takePings() []ping {
	n.mu.Lock()
	defer n.mu.Unlock()
	pings := n.pings
	n.pings = nil
	return pings
}

// ping sends a ping, and logs if the monitor did not accept it.
func (n *Notifier) ping(ctx context.Context, p ping) {
	var err error
	defer fail.Recover(n.o.Log, &err)
	for try := 1; ; try++ {
		err = n.send(ctx, http.MethodGet, p.job.Ping, nil, nil)
		if _, again := errors.AsType[*retry](err); !again || try == pingTries || n.o.Sleep(ctx, firstPause<<(try-1)) != nil {
			break
		}
	}
	if err != nil {
		n.o.Log.Error("cannot send a monitoring ping", "cluster", p.cluster, "job", p.job.Name, "error", err)
	}
}
