package audit

import (
	"context"
	"time"

	"github.com/etcdha/etcdha/membership"
)

// slowWrite is the default of etcd's --heartbeat-interval. A leader whose disk takes longer is late with its heartbeats.
const slowWrite = 100 * time.Millisecond

// disk has the times of writes to a member of etcd.
type disk struct {
	member string
	answer time.Duration // of the whole cluster, through this member; 0: none
	sync   time.Duration // of its own disk; 0: not known
}

// measureWrites needs a quorum: without one, no request is logged.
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
			endpoints, members = append(endpoints, m.Endpoint), append(members, m)
		}
	}
	answers, disks := client.WriteTimes(ctx, endpoints)
	for i, m := range members {
		o.disks = append(o.disks, disk{member: m.Label(), answer: answers[endpoints[i]], sync: disks[endpoints[i]]})
	}
}

func judgeDisks(o *observation, r *Result) {
	if o.lacks(r, etcdMembers) {
		return
	}
	fastest := time.Duration(0)
	for _, d := range o.disks {
		if d.answer > 0 && (fastest == 0 || d.answer < fastest) {
			fastest = d.answer
		}
	}
	if fastest == 0 {
		r.needs("a successful test write: etcd has no quorum or is not responding")
		return
	}
	const remedy = "check what else writes to this disk, and move etcd to a fast, dedicated disk: " +
		"https://etcd.io/docs/latest/op-guide/hardware/#disks"
	for _, d := range o.disks {
		switch {
		case d.sync >= slowWrite:
			r.warn(remedy, "member %s has a slow disk: each write takes %s", d.member, d.sync.Round(time.Millisecond))
		case d.sync == 0 && d.answer >= slowWrite && fastest < slowWrite:
			r.warn(remedy, "member %s has a slow disk or network: each write takes %s, compared with %s on another member", d.member,
				d.answer.Round(time.Millisecond), fastest.Round(time.Millisecond))
		}
	}
	if fastest >= slowWrite && len(r.Findings) == 0 {
		r.warn("check the disks of the members, and the network between them", "etcd is slow: each write takes %s",
			fastest.Round(time.Millisecond))
	}
}
