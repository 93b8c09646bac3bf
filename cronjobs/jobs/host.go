package jobs

import (
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status/jobname"
)

// minCopyInterval decides how the daemon takes snapshots by default. If snapshots are at least this far apart, it copies the
// member's db file. Otherwise, it streams the snapshot from etcd.
//
// To make a copy, the daemon opens a snapshot stream and ends it early, which the member counts as a failed request. etcd's
// standard alert etcdHighNumberOfFailedGRPCRequests fires if two such failures are less than five minutes apart. Ten minutes
// leave a margin for a late run.
const minCopyInterval = 10 * time.Minute

func newHost(c config.Cluster, guard []string) *snapshot.Host {
	h := &snapshot.Host{From: snapshot.From(c.SnapshotFrom), DataDir: c.DataDir, Guard: guard}
	for _, job := range c.Jobs {
		interval := job.Schedule.Interval()
		isFrequent := interval > 0 && interval < minCopyInterval
		if job.Name == jobname.Snapshot && h.From != snapshot.FromHost && isFrequent {
			h.From = snapshot.FromStream
		}
	}
	return h
}
