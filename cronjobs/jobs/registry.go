package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/cronjobs/endpoints"
	"github.com/etcdha/etcdha/cronjobs/status/observed"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/membership"
)

// registryRequest limits a request to one endpoint, so that there is time to ask the next one.
const registryRequest = 2 * time.Second

// RegistryOptions configure a [Registry].
type RegistryOptions struct {
	Instance                   string
	LeaseDuration, RetryPeriod time.Duration // of the election
	// Now has to be monotonic, as time.Now is.
	Now func() time.Time
	Log *slog.Logger
	// Finder is as in [Options].
	Finder *endpoints.Finder
}

// Registry is the [election.Registry] of a cluster, kept in its own etcd. It keeps the connections to the members
// that it has asked.
type Registry struct {
	RegistryOptions
	etcd   etcdclient.Config
	client *membership.EtcdClient
	prefix string
	local  string // endpoint of the member on this host, "" if there is none
	keys   string // see [digestOfRecipients]

	endpoints   *etcdclient.Endpoints
	finder      *endpoints.Finder
	isConnected atomic.Bool // the last request has succeeded

	mu   sync.Mutex
	self *election.Instance // see [election.Attendance]
}

// NewRegistry returns the registry of a cluster. It connects on first use.
func NewRegistry(c config.Cluster, o RegistryOptions) *Registry {
	etcd := connection(c)
	r := &Registry{
		RegistryOptions: o, etcd: etcd, client: membership.Connect(etcd, o.Now), finder: cmp.Or(o.Finder, endpoints.NewFinder(&c, o.Log)),
		prefix: observed.ElectionPrefix + c.Name + "/", local: c.Local, endpoints: etcdclient.NewEndpoints(c.Endpoints),
		keys: digestOfRecipients(c.Encryption),
	}
	if r.local == "" {
		r.self = &election.Instance{Name: o.Instance}
	}
	return r
}

// Close implements io.Closer.
func (r *Registry) Close() error {
	r.client.Close()
	return nil
}

// Lead implements [election.Registry]. An instance never takes over a lock with its own name, since it cannot
// know whether the process before it is dead.
func (r *Registry) Lead(ctx context.Context) (election.Lock, error) {
	return r.lock(ctx, "active", 0)
}

// lock takes a lock that outlives ctx.
func (r *Registry) lock(ctx context.Context, key string, member uint64) (election.Lock, error) {
	r.findMembers(ctx)
	kept, drop := context.WithCancel(context.WithoutCancel(ctx))
	taken := context.AfterFunc(ctx, drop)
	l, err := r.client.LockAt(kept, membership.LockOptions{
		Key: r.prefix + key, Endpoints: r.endpoints.All(), Who: r.Instance, Member: member, Host: boundHost(member), Keys: r.keys,
		TTL: r.LeaseDuration, Renewal: r.RetryPeriod,
	})
	taken()
	locked, isLocked := errors.AsType[*membership.LockedError](err)
	switch {
	case isLocked:
		return nil, &election.TakenError{Who: locked.Who}
	case errors.Is(err, membership.ErrAlarmed):
		return nil, fmt.Errorf("%w: %w", election.ErrAlarmed, err)
	case err != nil:
		return nil, err
	}
	return l, nil
}

// boundHost returns the name of the host that this process depends on. A pod without a member beside it is rescheduled, and has none.
func boundHost(member uint64) string {
	if member == 0 && os.Getenv("KUBERNETES_SERVICE_HOST") != "" {
		return ""
	}
	name, _ := os.Hostname() // "" means not known
	return name
}

// Attending implements [election.Registry].
func (r *Registry) Attending(ctx context.Context) (election.Attendance, error) {
	var found *pb.RangeResponse
	var members *pb.MemberListResponse
	var status *pb.StatusResponse
	err := r.do(ctx, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		if found, err = pb.NewKVClient(conn).Range(ctx, r.all()); err != nil {
			return err
		}
		if members, err = pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: true}); err != nil {
			return err
		}
		if status, err = pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}); err != nil || !alarmed(status) {
			return err
		}
		return living(ctx, conn, found)
	})
	if err != nil {
		return election.Attendance{}, err
	}
	a := attendanceOf(found)
	r.learnMembers(members.Members)
	for _, m := range members.Members {
		if !m.IsLearner {
			a.Voters = append(a.Voters, m.ID)
		}
	}
	a.Alarmed = alarmed(status)
	r.mu.Lock()
	defer r.mu.Unlock()
	a.Self = r.self
	return a, nil
}

func attendanceOf(found *pb.RangeResponse) election.Attendance {
	active, attending := observed.Election(found)
	a := election.Attendance{Active: active}
	for _, d := range attending {
		a.Instances = append(a.Instances, election.Instance{Name: d.Name, Member: d.Member})
	}
	return a
}

// living removes the keys from found whose lease has expired. Under an alarm, etcd cannot revoke leases, and such
// keys remain.
func living(ctx context.Context, conn *grpc.ClientConn, found *pb.RangeResponse) error {
	var errs []error
	found.Kvs = slices.DeleteFunc(found.Kvs, func(kv *mvccpb.KeyValue) bool {
		over, err := membership.LeaseOver(ctx, conn, kv.Lease)
		errs = append(errs, err)
		return over
	})
	return errors.Join(errs...)
}

// all returns a request for all keys of the cluster.
func (r *Registry) all() *pb.RangeRequest {
	end := []byte(r.prefix)
	end[len(end)-1]++
	return &pb.RangeRequest{Key: []byte(r.prefix), RangeEnd: end}
}

// alarmed reports whether a status has an alarm. There, an alarm is the text form of etcd's AlarmMember, such as
// "memberID:1234 alarm:NOSPACE".
func alarmed(s *pb.StatusResponse) bool {
	return slices.ContainsFunc(s.Errors, func(text string) bool { return strings.Contains(text, "alarm:") })
}
