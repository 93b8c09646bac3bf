package membership

import (
	"context"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/testing/http2test"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

func TestMetricsOfAMemberThatPrefersHTTP2(t *testing.T) {
	server := http2test.NewServer(t, http2test.Text("process_start_time_seconds 1000\n"))
	c := &EtcdClient{config: etcdclient.Config{InsecureSkipVerify: true}, now: time.Now}
	wait.Until(t, "the member answers within probeTimeout", func(ctx context.Context) error {
		started := c.StartTime(ctx, server.URL)
		return wait.That(started.Unix() == 1000, "it was started at %v", started)
	})
}
