package notify

import (
	"context"
	"errors"
	"net/http"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
)

// pingTries is the maximum number of attempts to report a successful run to a monitor. The number is small, because the
// monitor would take a late report as a recent success, even if later runs have failed.
const pingTries = 4

// ping is a pending report of a successful run.
type ping struct {
	cluster string
	job     config.Job
}

// Ping queues a GET request that reports a successful run to the job's monitor (a dead man's switch). [Notifier.Run]
// sends the request. Ping does not block, and does nothing if the job has no ping URL.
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
		_, isTemporary := errors.AsType[*temporaryError](err)
		if !isTemporary || try == pingTries {
			break
		}

		interrupted := n.o.Sleep(ctx, firstPause<<(try-1))
		if interrupted != nil {
			break
		}
	}

	if err != nil {
		n.o.Log.Error("cannot send a monitoring ping", "cluster", p.cluster, "job", p.job.Name, "error", err)
	}
}
