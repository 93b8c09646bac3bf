package apiserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
)

// Prefixes of the registry's keys. Member IDs in them are hexadecimal, as in etcdctl.
const (
	withdrawnPrefix = Prefix + "withdrawn/"
	reportPrefix    = Prefix + "apiserver/"
)

// ErrAlarmed means that an etcd alarm blocks writes, so withdrawals and reports cannot be stored.
var ErrAlarmed = errors.New("an alarm forbids writes")

// registryTimeout limits one request, so that an unresponsive endpoint leaves time to try the next endpoint.
const registryTimeout = 2 * time.Second

// EtcdRegistry implements [Registry] on an etcd cluster. It is safe for concurrent use.
type EtcdRegistry struct {
	conn   func(endpoint string) (*grpc.ClientConn, error)
	prefix string // prefix of the Kubernetes keys, with a trailing slash

	endpoints *etcdclient.Endpoints

	mu      sync.Mutex
	cluster uint64       // cluster ID from the first response; 0 until a response arrives
	members []*pb.Member // member list from the most recent request
}

// NewRegistry returns a registry that uses the given etcd endpoints. If all of them become unavailable, the registry
// falls back to members that were added later.
//
// The callback returns the connection to an endpoint, and the caller closes these connections. The prefix is kube-apiserver's
// --etcd-prefix, or "" for the default.
func NewRegistry(conn func(endpoint string) (*grpc.ClientConn, error), endpoints []string, prefix string) *EtcdRegistry {
	return &EtcdRegistry{conn: conn, endpoints: etcdclient.NewEndpoints(endpoints), prefix: keyPrefix(prefix)}
}

// mark is the JSON value that is stored in etcd for a withdrawal.
type mark struct {
	Name  string    `json:"name"`
	Who   string    `json:"who"`
	Since time.Time `json:"since"`
}

// Withdraw implements [Registry]. It writes all removal marks in one transaction, so they get the same etcd revision.
func (r *EtcdRegistry) Withdraw(ctx context.Context, marks ...Withdrawal) error {
	if len(marks) == 0 {
		return nil
	}

	var ops []clientv3.Op
	for _, m := range marks {
		value, err := json.Marshal(mark{m.Name, m.Who, m.Since.UTC()})
		if err != nil {
			return fmt.Errorf("withdraw %s: %w", m.Name, err)
		}
		ops = append(ops, clientv3.OpPut(withdrawnPrefix+formatID(m.ID), string(value)))
	}

	return r.write(ctx, ops...)
}

// Readmit implements [Registry].
func (r *EtcdRegistry) Readmit(ctx context.Context, ids ...uint64) error {
	if len(ids) == 0 {
		return nil
	}

	var ops []clientv3.Op
	for _, id := range ids {
		ops = append(ops, clientv3.OpDelete(withdrawnPrefix+formatID(id)))
	}
	return r.write(ctx, ops...)
}

// Withdrawals implements [Registry]. It includes withdrawals whose value cannot be decoded.
func (r *EtcdRegistry) Withdrawals(ctx context.Context) ([]Withdrawal, int64, error) {
	var found *clientv3.GetResponse
	if err := r.do(ctx, func(ctx context.Context, kv clientv3.KV) (err error) {
		found, err = kv.Get(ctx, withdrawnPrefix, clientv3.WithPrefix())
		return err
	}); err != nil {
		return nil, 0, err
	}

	var marks []Withdrawal
	for _, kv := range found.Kvs {
		id, err := strconv.ParseUint(strings.TrimPrefix(string(kv.Key), withdrawnPrefix), 16, 64)
		if err != nil {
			continue // the key does not end in a member ID
		}

		var m mark
		_ = json.Unmarshal(kv.Value, &m)
		marks = append(marks, Withdrawal{ID: id, Name: m.Name, Who: m.Who, Since: m.Since, Revision: kv.ModRevision})
	}

	return marks, found.Header.GetRevision(), nil
}

// Report implements [Registry].
func (r *EtcdRegistry) Report(ctx context.Context, report Report) error {
	if report.Host == "" || strings.Contains(report.Host, "/") || !path.IsAbs(report.File) {
		return fail.Usagef("cannot report the apiserver's server list: invalid host or file (host %q, file %q)", report.Host, report.File)
	}

	report.At = report.At.UTC()
	value, err := json.Marshal(report)
	if err != nil {
		return fmt.Errorf("report of %s: %w", report.Host, err)
	}
	return r.write(ctx, clientv3.OpPut(reportPrefix+report.Host+report.File, string(value)))
}

// Forget implements [Registry].
func (r *EtcdRegistry) Forget(ctx context.Context, report Report) error {
	return r.write(ctx, clientv3.OpDelete(reportPrefix+report.Host+report.File))
}

// Kubernetes implements [Registry].
func (r *EtcdRegistry) Kubernetes(ctx context.Context) (bool, error) {
	found := false
	err := r.do(ctx, func(ctx context.Context, kv clientv3.KV) error {
		answer, err := kv.Get(ctx, r.prefix, clientv3.WithPrefix(), clientv3.WithLimit(1), clientv3.WithKeysOnly())
		found = err == nil && len(answer.Kvs) > 0
		return err
	})
	return found, err
}

// Endpoints implements [Registry]. It reads everything at one revision.
func (r *EtcdRegistry) Endpoints(ctx context.Context) ([]Endpoint, error) {
	var found *clientv3.TxnResponse
	if err := r.do(ctx, func(ctx context.Context, kv clientv3.KV) (err error) {
		found, err = kv.Txn(ctx).Then(
			clientv3.OpGet(r.prefix+endpointsKey),
			clientv3.OpGet(r.prefix+leasesPrefix, clientv3.WithPrefix()),
			clientv3.OpGet(reportPrefix, clientv3.WithPrefix()),
		).Commit()
		return err
	}); err != nil {
		return nil, err
	}

	var kvs [3][]*mvccpb.KeyValue
	if len(found.Responses) != len(kvs) {
		return nil, fmt.Errorf("etcd returned results for only %d of %d read requests", len(found.Responses), len(kvs))
	}
	for i := range kvs {
		kvs[i] = found.Responses[i].GetResponseRange().GetKvs()
	}

	registered, err := registeredEndpoints(kvs[0], kvs[1])
	if err != nil {
		return nil, err
	}
	reports, err := readReports(kvs[2])
	if err != nil {
		return nil, err
	}

	endpoints := withReports(registered, reports, found.Header.GetClusterId())
	r.addPods(ctx, endpoints)
	return endpoints, nil
}

// write applies ops in a single transaction. If the response is lost, the transaction is sent again to another
// endpoint. The retry is harmless, because it writes the same values.
func (r *EtcdRegistry) write(ctx context.Context, ops ...clientv3.Op) error {
	return r.do(ctx, func(ctx context.Context, kv clientv3.KV) error {
		_, err := kv.Txn(ctx).Then(ops...).Commit()
		return err
	})
}

// do sends a request to each endpoint in turn until one answers.
func (r *EtcdRegistry) do(ctx context.Context, request func(context.Context, clientv3.KV) error) error {
	return r.endpoints.Try(ctx, func(endpoint string) error {
		err := r.tryEndpoint(ctx, endpoint, request)
		if errors.Is(err, ErrAlarmed) || errors.Is(err, errNoPermission) {
			return etcdclient.FinalError{Err: err}
		}
		return err
	})
}

// tryEndpoint sends a request to one endpoint. It fails if the endpoint belongs to a different cluster than earlier endpoints.
func (r *EtcdRegistry) tryEndpoint(ctx context.Context, endpoint string, request func(context.Context, clientv3.KV) error) error {
	conn, err := r.conn(endpoint)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, registryTimeout)
	defer cancel()

	members, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return etcdclient.Explain(endpoint, err)
	}
	if err := r.pinCluster(endpoint, members); err != nil {
		return err
	}

	if err := request(ctx, clientv3.NewKVFromKVClient(pb.NewKVClient(conn), nil)); err != nil {
		return explain(endpoint, err)
	}

	for _, m := range members.Members {
		r.endpoints.Learn(m.ClientURLs)
	}
	return nil
}

// pinCluster remembers the first cluster ID that it sees, and rejects endpoints of any other cluster. It also records
// the member list.
func (r *EtcdRegistry) pinCluster(endpoint string, list *pb.MemberListResponse) error {
	cluster := list.GetHeader().GetClusterId()
	if cluster == 0 {
		return fail.WithHint(fmt.Errorf("%s: the endpoint is a proxy and does not report a cluster ID", endpoint),
			"pass the client URLs of the members themselves")
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	if r.cluster == 0 {
		r.cluster = cluster
	}
	if r.cluster != cluster {
		return fmt.Errorf("%s belongs to cluster %s, but the expected cluster is %s", endpoint, formatID(cluster), formatID(r.cluster))
	}

	r.members = list.Members
	return nil
}

// errNoPermission means that the user lacks permissions in etcd.
var errNoPermission = fail.WithHint(errors.New("the user lacks permission"),
	"the etcd user must be allowed to write keys under etcdha/ and to read the apiserver addresses: %s. "+
		"Also grant read on /registry/services/endpoints/default/kubernetes and /registry/masterleases/ --prefix",
	advice.Command("etcdctl role grant-permission ROLE readwrite etcdha/ --prefix"))

func explain(endpoint string, err error) error {
	switch rpcErr := rpctypes.Error(err); {
	case errors.Is(rpcErr, rpctypes.ErrNoSpace), errors.Is(rpcErr, rpctypes.ErrCorrupt):
		return fmt.Errorf("%s: %w", endpoint, ErrAlarmed)
	case errors.Is(rpcErr, rpctypes.ErrPermissionDenied):
		return fmt.Errorf("%s: %w", endpoint, errNoPermission)
	}
	return etcdclient.Explain(endpoint, err)
}
