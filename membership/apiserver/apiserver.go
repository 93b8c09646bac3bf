// Package apiserver keeps the --etcd-servers of kube-apiservers up to date with the
// members of their etcd. It decides which servers belong in the list, changes the
// file that holds it, and waits until the apiserver has restarted.
//
// What always holds:
//   - One apiserver of a cluster restarts at a time. If there are others, one of them
//     is ready.
//   - The new servers were tried with the apiserver's own certificates before the
//     file is changed.
//   - At any moment the complete old or the complete new file is in place.
//   - If the apiserver does not become ready, the old file is restored.
//   - A killed change leaves a record, and the next call completes or reverts it.
//
// Package etcdservers reads the files. Members and locks come from a [Cluster].
// Apiservers and operators coordinate through keys in etcd below [Prefix].
package apiserver

import (
	"context"
	"errors"
	"strconv"
	"time"
)

// Prefix begins all keys of etcdha in etcd.
const Prefix = "etcdha/"

// Topology says which members an apiserver uses.
type Topology string

const (
	// Stacked: the list names only the member on the apiserver's own host. kubeadm writes https://127.0.0.1:2379.
	Stacked Topology = "stacked"
	// External: the list names members on any host.
	External Topology = "external"
)

// Member is what a list of servers depends on, of a member of etcd.
type Member struct {
	ID         uint64
	Name       string   // "" until it has started for the first time
	ClientURLs []string // none until it has started
	Learner    bool
	Healthy    bool   // answers, follows the leader and has caught up
	Trouble    string // why it is not healthy
	Withdrawn  bool   // marked, because it is about to be removed
}

// Label returns the name of the member, or its ID if it has no name.
func (m Member) Label() string {
	if m.Name == "" {
		return formatID(m.ID)
	}
	return m.Name
}

// formatID writes a member or cluster ID as etcdctl does.
func formatID(id uint64) string { return strconv.FormatUint(id, 16) }

// Membership is the members of a cluster at one moment.
type Membership struct {
	ClusterID uint64
	Members   []Member // in order of ids
	// Revision of etcd at which the marks were read.
	Revision int64
	// IsChanging means that a command is changing the members, so that more changes may follow.
	IsChanging bool
}

// Cluster observes an etcd and locks it.
type Cluster interface {
	// Observe returns the members with their marks. It fails without quorum.
	Observe(ctx context.Context) (*Membership, error)
	// Lock lets the caller restart an apiserver, and nobody else. It waits until the
	// present holder has released the lock or died, and calls wait with its name.
	Lock(ctx context.Context, h Holder, wait func(holder string)) (Lock, error)
}

// Lock is held until it is released, or, after a crash, until its lease ends.
type Lock interface {
	// Held returns an error unless the lock is certain to last for another d.
	Held(d time.Duration) error
	Release(ctx context.Context) error
}

// Server is the answer of an etcd server to a request with the apiserver's own
// certificate and CA.
type Server struct {
	ClusterID uint64
	MemberID  uint64
	Learner   bool
	Leader    bool // knows a leader
	// Revision is the server's newest revision. If its cluster has a leader, it comes from a linearizable read, so that no
	// member had a newer one before the request.
	Revision int64
	// IsEmpty means that it is known to have no key of the apiserver.
	IsEmpty bool
}

// Dialer asks etcd servers as the apiserver would.
type Dialer interface {
	// Ask asks the server at a client URL. It makes a quorum read, because the
	// apiserver needs those.
	Ask(ctx context.Context, server string) (Server, error)
}

// Process is a running kube-apiserver.
type Process struct {
	PID   int
	Start uint64 // in clock ticks since boot; PID and Start together are unique
	Args  []string
}

// Host is the machine that an apiserver runs on.
type Host interface {
	// APIServers returns the kube-apiserver processes, including those in containers.
	APIServers(ctx context.Context) ([]Process, error)
	// Addresses returns the addresses of the host, without loopback.
	Addresses() ([]string, error)
}

// Prober asks apiservers for their health.
type Prober interface {
	// Ready asks https://address/readyz, which includes a check of etcd. The error is
	// an [ErrNotReady] if the apiserver is not ready, and another one if that could
	// not be determined.
	Ready(ctx context.Context, address string) error
}

// ErrNotReady means that an apiserver does not serve: it does not answer, or it reports that a check fails.
var ErrNotReady = errors.New("the apiserver is not ready")
