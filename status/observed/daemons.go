package observed

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/status"
)

// ElectionPrefix is the prefix of the etcd keys that the daemons use for their elections. A key continues with the
// cluster's configured name, followed by "/active" or "/instances/NAME".
const ElectionPrefix = "etcdha/daemon/"

// Election parses the election keys, and returns the name of the active instance and all registered daemons. It ignores
// keys that were restored from a backup.
func Election(found *pb.RangeResponse) (active string, registered []status.Daemon) {
	for _, kv := range found.Kvs {
		var e struct {
			Who       string    `json:"who"`
			Host      string    `json:"host"`
			Keys      string    `json:"keys"`
			Rejection string    `json:"rejection"`
			Backup    string    `json:"backup"`
			Level     int       `json:"level"`
			Member    uint64    `json:"member"`
			Unguarded uint64    `json:"unguarded"`
			ClusterID uint64    `json:"clusterID"`
			Since     time.Time `json:"since"`
		}
		err := json.Unmarshal(kv.Value, &e)
		if err != nil || e.ClusterID != found.GetHeader().GetClusterId() {
			continue
		}

		_, key, _ := strings.Cut(strings.TrimPrefix(string(kv.Key), ElectionPrefix), "/")
		if strings.HasPrefix(key, "instances/") {
			registered = append(registered, status.Daemon{
				Name: e.Who, Host: e.Host, Member: e.Member, Keys: e.Keys, Since: e.Since, Rejection: e.Rejection, Unguarded: e.Unguarded,
				Backups: status.BackupReport{Newest: e.Backup, Level: min(status.Level(e.Level), status.Danger)},
			})
		} else {
			active = e.Who
		}
	}
	return active, registered
}

// EncodeFailures returns the failures in the form in which the holder of the election lock publishes them.
func EncodeFailures(all []status.Failure) string {
	if len(all) == 0 {
		return ""
	}

	encoded, _ := json.Marshal(all) // fails only for a year after 9999
	return string(encoded)
}

// failures returns what the holders of the election locks have published. It ignores keys that were restored from a backup.
func failures(found *pb.RangeResponse) (all []status.Failure) {
	for _, kv := range found.Kvs {
		var lock struct {
			ClusterID uint64 `json:"clusterID"`
			Failures  string `json:"failures"`
		}
		if json.Unmarshal(kv.Value, &lock) != nil || lock.ClusterID != found.GetHeader().GetClusterId() {
			continue
		}

		var published []status.Failure
		if json.Unmarshal([]byte(lock.Failures), &published) == nil {
			all = append(all, published...)
		}
	}
	return all
}

// Daemons reads from etcd the daemons that are registered for the named cluster, and the failures of the active one. An empty name
// selects all clusters.
//
// It returns nil if the read fails. It also returns nil while etcd has an alarm, because daemons cannot register then.
func Daemons(ctx context.Context, client Connector, o *membership.Observation, cluster string) (status.Daemons, []status.Failure) {
	if len(o.Alarms) > 0 {
		return nil, nil
	}

	prefix := strings.TrimSuffix(ElectionPrefix+cluster, "/") + "/"
	found := readFromLeader(ctx, client, o, &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix))})
	if found == nil {
		return nil, nil
	}

	_, registered := Election(found)
	isSingleRun := func(d status.Daemon) bool { return strings.HasSuffix(d.Name, status.OnceSuffix) }
	return append(status.Daemons{}, slices.DeleteFunc(registered, isSingleRun)...), failures(found)
}
