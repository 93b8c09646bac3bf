package audit

import (
	"context"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/membership"
)

// slowWrite is the latency at which a write is reported as slow. It equals etcd's default --heartbeat-interval, because
// a leader with a slower disk sends its heartbeats late.
const slowWrite = 100 * time.Millisecond

// disk holds the write latencies measured at one etcd member.
type disk struct {
	member  string
	latency time.Duration // latency of a write sent through this member; 0 if it did not respond
	sync    time.Duration // latency of the member's own disk; 0 if unknown
}

// measureWrites measures the write latency of each responding member. It does nothing without quorum, because etcd then
// writes no request to its log.
func (o *observation) measureWrites(ctx context.Context, options Options) {
	client, ok := options.Etcd.(interface {
		WriteTimes(ctx context.Context, endpoints []string) (answers, disks map[string]time.Duration)
	})
	if !ok || !o.etcd.HasQuorum {
		return
	}

	var endpoints []string
	var members []*membership.Member
	for _, m := range o.etcd.Listed() {
		if m.Status != nil && m.Err == nil {
			endpoints = append(endpoints, m.Endpoint)
			members = append(members, m)
		}
	}

	answers, disks := client.WriteTimes(ctx, endpoints)
	for i, m := range members {
		o.disks = append(o.disks, disk{member: m.Label(), latency: answers[endpoints[i]], sync: disks[endpoints[i]]})
	}
}

func judgeDisks(o *observation, r *Result) {
	if o.lacks(r, etcdMembers) {
		return
	}

	fastest := time.Duration(0)
	for _, d := range o.disks {
		if d.latency > 0 && (fastest == 0 || d.latency < fastest) {
			fastest = d.latency
		}
	}
	if fastest == 0 {
		r.needs("a successful test write: etcd has no quorum or is not responding")
		return
	}

	remedy := advice.Prose("check what else writes to this disk, and move etcd to a fast, dedicated disk: " +
		"https://etcd.io/docs/latest/op-guide/hardware/#disks")
	for _, d := range o.disks {
		switch {
		case d.sync >= slowWrite:
			r.warn(remedy, "member %s has a slow disk: each write takes %s", d.member, d.sync.Round(time.Millisecond))
		case d.sync == 0 && d.latency >= slowWrite && fastest < slowWrite:
			r.warn(remedy, "member %s has a slow disk or network: each write takes %s, compared with %s on another member", d.member,
				d.latency.Round(time.Millisecond), fastest.Round(time.Millisecond))
		}
	}

	if fastest >= slowWrite && len(r.Findings) == 0 {
		r.warn(advice.Prose("check the disks of the members, and the network between them"), "etcd is slow: each write takes %s",
			fastest.Round(time.Millisecond))
	}
}
