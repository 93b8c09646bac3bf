package jobs

import (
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
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/status/observed"
)

// registryRequest is the timeout of a request to one endpoint. It leaves time to try the next endpoint.
const registryRequest = 2 * time.Second

// RegistryOptions configure a [Registry].
type RegistryOptions struct {
	Instance                   string
	LeaseDuration, RetryPeriod time.Duration // see [election.Options]

	// Now returns the current time. It must be monotonic, like time.Now.
	Now func() time.Time

	Log *slog.Logger

	// Finder finds the members if the configured endpoints do not respond. If it is nil, the registry creates its own.
	Finder *endpoints.Finder

	// Rejection returns why this instance has rejected its newest configuration, or "". The result is published in the
	// instance's entry on the attendance list. Rejection may be nil.
	Rejection func() string

	// Backups returns the report that is published in the instance's entry. Backups may be nil.
	Backups func() status.BackupReport

	// Failures returns what is published in the election lock. The instance's entry would not do, because an instance whose backups
	// fail gives up its entry. Failures may be nil.
	Failures func() []status.Failure
}

// Registry implements [election.Registry] with keys in the cluster's own etcd. It keeps its connections to the members open.
type Registry struct {
	RegistryOptions
	config atomic.Pointer[registryConfig]
	client *membership.EtcdClient
	name   string // of the cluster
	prefix string

	endpoints   *etcdclient.Endpoints
	isConnected atomic.Bool // whether the last request succeeded

	unguarded atomic.Uint64 // see [membership.LockOptions.Unguarded]

	mu   sync.Mutex
	self *election.Instance // see [election.Attendance.Self]
}

// NewRegistry returns the registry of a cluster. It connects on first use.
func NewRegistry(c config.Cluster, o RegistryOptions) *Registry {
	r := &Registry{
		RegistryOptions: o, client: membership.Connect(connection(c), o.Now), endpoints: etcdclient.NewEndpoints(c.Endpoints),
		name: c.Name, prefix: observed.ElectionPrefix + c.Name + "/",
	}
	r.configure(c)

	if c.Local == "" {
		r.self = &election.Instance{Name: o.Instance}
	}
	return r
}

// Close implements io.Closer.
func (r *Registry) Close() error {
	r.client.Close()
	return nil
}

// Lead implements [election.Registry]. An instance never takes over a lock that is held under its own name, because the
// previous process with that name may still be running.
func (r *Registry) Lead(ctx context.Context) (election.Lock, error) {
	o := r.lockOptions(r.prefix+"active", 0)
	if r.Failures != nil {
		o.Current = func() membership.LockOptions {
			current := o
			current.Failures = observed.EncodeFailures(r.Failures())
			return current
		}
	}
	return r.lock(ctx, o)
}

// jobLockPrefix is the prefix of the locks of single runs. They are not below the election's prefix, where released versions
// would take them for the election lock.
const jobLockPrefix = "etcdha/once/"

// LockJob takes the lock with which single runs of a job avoid each other. It returns the same errors as [Registry.Lead].
func (r *Registry) LockJob(ctx context.Context, job jobname.Name) (election.Lock, error) {
	return r.lock(ctx, r.lockOptions(jobLockPrefix+r.name+"/"+string(job), 0))
}

// lock takes a lock at the current endpoints. Canceling ctx aborts the attempt, but does not release an acquired lock.
func (r *Registry) lock(ctx context.Context, o membership.LockOptions) (election.Lock, error) {
	r.findMembers(ctx)
	o.Endpoints = r.endpoints.All()

	lockCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, cancel)
	l, err := r.client.LockAt(lockCtx, o)
	detach()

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

// lockOptions returns the options of a lock that this instance would take now.
func (r *Registry) lockOptions(key string, member uint64) membership.LockOptions {
	o := membership.LockOptions{
		Key: key, TTL: r.LeaseDuration, Renewal: r.RetryPeriod,
		Who: r.Instance, Member: member, Host: boundHost(member), Keys: r.config.Load().keys, Unguarded: r.unguarded.Load(),
	}
	if r.Rejection != nil {
		o.Rejection = r.Rejection()
	}
	if r.Backups != nil {
		report := r.Backups()
		o.Backup = report.Newest
		o.Level = int(report.Level)
	}
	return o
}

// boundHost returns the name of the host that this process is tied to. It returns "" for a pod without a local member,
// because such a pod can be rescheduled.
func boundHost(member uint64) string {
	if member == 0 && os.Getenv("KUBERNETES_SERVICE_HOST") != "" {
		return ""
	}
	name, _ := os.Hostname() // empty if unknown
	return name
}

// Attending implements [election.Registry].
func (r *Registry) Attending(ctx context.Context) (election.Attendance, error) {
	var found *pb.RangeResponse
	var members *pb.MemberListResponse
	var state *pb.StatusResponse
	err := r.do(ctx, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		found, err = pb.NewKVClient(conn).Range(ctx, r.rangeAll())
		if err != nil {
			return err
		}

		members, err = pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
		if err != nil {
			return err
		}

		state, err = pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
		if err != nil || !hasAlarm(state) {
			return err
		}
		return dropExpired(ctx, conn, found)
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
	a.Alarmed = hasAlarm(state)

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

// dropExpired removes keys with expired leases from found. Such keys remain in etcd during an alarm, when etcd cannot
// revoke leases.
func dropExpired(ctx context.Context, conn *grpc.ClientConn, found *pb.RangeResponse) error {
	var errs []error
	found.Kvs = slices.DeleteFunc(found.Kvs, func(kv *mvccpb.KeyValue) bool {
		expired, err := membership.LeaseOver(ctx, conn, kv.Lease)
		errs = append(errs, err)
		return expired
	})
	return errors.Join(errs...)
}

// rangeAll returns a request for all keys under the registry's prefix.
func (r *Registry) rangeAll() *pb.RangeRequest {
	end := []byte(r.prefix)
	end[len(end)-1]++
	return &pb.RangeRequest{Key: []byte(r.prefix), RangeEnd: end}
}

// hasAlarm reports whether a member's status lists an alarm. An alarm appears in s.Errors as text, such as
// "memberID:1234 alarm:NOSPACE".
func hasAlarm(s *pb.StatusResponse) bool {
	return slices.ContainsFunc(s.Errors, func(text string) bool { return strings.Contains(text, "alarm:") })
}
