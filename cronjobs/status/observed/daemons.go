package observed

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/membership"
)

// ElectionPrefix starts the keys of the elections in etcd. It is followed by the name of the cluster in the
// configuration, and then by "active" or "instances/" with the name of an instance.
const ElectionPrefix = "etcdha/daemon/"

// Election returns the holder of the lock, and the attendance list. It omits keys that came with a restored backup.
func Election(found *pb.RangeResponse) (active string, attending []status.Daemon) {
	for _, kv := range found.Kvs {
		var e struct {
			Who       string    `json:"who"`
			Host      string    `json:"host"`
			Keys      string    `json:"keys"`
			Member    uint64    `json:"member"`
			ClusterID uint64    `json:"clusterID"`
			Since     time.Time `json:"since"`
		}
		if json.Unmarshal(kv.Value, &e) != nil || e.ClusterID != found.GetHeader().GetClusterId() {
			continue
		}
		if e.Host == "" && e.Member != 0 { // an earlier version, beside a member
			e.Host = e.Who
		}
		if _, key, _ := strings.Cut(strings.TrimPrefix(string(kv.Key), ElectionPrefix), "/"); strings.HasPrefix(key, "instances/") {
			attending = append(attending, status.Daemon{Name: e.Who, Host: e.Host, Member: e.Member, Keys: e.Keys, Since: e.Since})
		} else {
			active = e.Who
		}
	}
	return active, attending
}

// Daemons reads the working daemons of a cluster name, or with "" of all names. It returns nil if they cannot be read, and under an
// alarm, which keeps daemons off the list.
func Daemons(ctx context.Context, client Connector, o *membership.Observation, cluster string) status.Daemons {
	if len(o.Alarms) > 0 {
		return nil
	}
	prefix := strings.TrimSuffix(ElectionPrefix+cluster, "/") + "/"
	found := askLeader(ctx, client, o, &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix))})
	if found == nil {
		return nil
	}
	_, attending := Election(found)
	isSingleRun := func(d status.Daemon) bool { return strings.HasSuffix(d.Name, election.OnceSuffix) }
	return append(status.Daemons{}, slices.DeleteFunc(attending, isSingleRun)...)
}
