// Package apiserver keeps each kube-apiserver's --etcd-servers flag in sync with the
// etcd membership. It decides which servers belong in the list, edits the file that
// holds the list, and waits until the apiserver has restarted.
//
// The package guarantees the following:
//   - Only one apiserver in a cluster restarts at a time. A ready apiserver restarts only
//     if another apiserver is ready, or if there are no others.
//   - The new servers are tested with the apiserver's own certificates before the
//     file is changed.
//   - The file always has either its complete old content or its complete new content.
//   - If the apiserver does not become ready, the old file is restored.
//   - An interrupted change leaves a journal file. The next call completes or reverts the change.
//
// Package etcdservers reads the files. A [Cluster] provides the member list and the lock.
// Apiservers and operators coordinate through etcd keys under [Prefix].
package apiserver

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
)

// Prefix is the prefix of all keys that etcdha stores in etcd.
const Prefix = etcdclient.OwnPrefix

// Topology describes which etcd members an apiserver uses.
type Topology string

const (
	// Stacked means that the apiserver uses only the member on its own host. kubeadm writes this as https://127.0.0.1:2379.
	Stacked Topology = "stacked"

	// External means that the apiserver may use members on any host.
	External Topology = "external"
)

// Member describes an etcd member, with the details needed to choose a server list.
type Member struct {
	ID         uint64
	Name       string   // empty until the member has started for the first time
	ClientURLs []string // empty until the member has started
	Learner    bool
	Healthy    bool   // the member responds, follows the leader and has caught up
	Trouble    string // the reason why the member is unhealthy
	Withdrawn  bool   // the member is marked for removal
}

// Label returns the name of the member, or its ID if it has no name.
func (m Member) Label() string {
	if m.Name == "" {
		return formatID(m.ID)
	}
	return m.Name
}

// formatID formats a member or cluster ID in hexadecimal, as etcdctl does.
func formatID(id uint64) string { return strconv.FormatUint(id, 16) }

// Membership is a cluster's member list at one point in time.
type Membership struct {
	ClusterID uint64
	Members   []Member // sorted by ID

	// Revision is the etcd revision at which the members' withdrawal marks were read.
	Revision int64

	// IsChanging is true while a command is changing the membership, so more changes may follow.
	IsChanging bool
}

// Cluster provides an etcd cluster's member list and the lock for apiserver restarts.
type Cluster interface {
	// Observe returns the members, including whether each is marked for removal. It fails without quorum.
	Observe(ctx context.Context) (*Membership, error)

	// Lock acquires the exclusive right to restart an apiserver. It blocks until the current holder has released the lock or died,
	// and passes that holder's name to the callback while it waits.
	Lock(ctx context.Context, h Holder, wait func(holder string)) (Lock, error)
}

// Lock is an acquired lock for apiserver restarts. It lasts until it is released or, after a crash, until its lease expires.
type Lock interface {
	// Held returns an error unless the lock is guaranteed to last for at least the duration d.
	Held(d time.Duration) error

	Release(ctx context.Context) error
}

// Server is the status of an etcd server, queried with the apiserver's own certificate and CA.
type Server struct {
	ClusterID uint64
	MemberID  uint64
	Learner   bool
	Leader    bool // the server knows of a leader

	// Revision is the server's latest revision. If the cluster has a leader, the value comes from a linearizable read,
	// so no member had a higher revision when the request began.
	Revision int64

	// IsEmpty is true if the server is known to store no Kubernetes keys.
	IsEmpty bool
}

// Dialer queries etcd servers with the same credentials as the apiserver.
type Dialer interface {
	// Ask returns the status of the server at a client URL. It performs a quorum read, because the apiserver depends on
	// quorum reads.
	Ask(ctx context.Context, server string) (Server, error)
}

// Process is a running kube-apiserver.
type Process struct {
	PID   int
	Start uint64 // start time in clock ticks since boot; unique together with PID
	Args  []string
}

// Host is the machine that an apiserver runs on.
type Host interface {
	// APIServers returns the kube-apiserver processes, including those in containers.
	APIServers(ctx context.Context) ([]Process, error)

	// Addresses returns the host's IP addresses, excluding loopback.
	Addresses() ([]string, error)
}

// Prober checks whether apiservers are ready.
type Prober interface {
	// Ready requests https://address/readyz, which includes an etcd check. It returns [ErrNotReady] if the apiserver is
	// not ready. Any other error means that readiness could not be determined.
	Ready(ctx context.Context, address string) error
}

// ErrNotReady means that an apiserver does not respond or reports a failed readiness check.
var ErrNotReady = errors.New("the apiserver is not ready")
