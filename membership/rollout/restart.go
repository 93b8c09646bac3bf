package rollout

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/provision"
)

// This file defines a rolling restart, and the order of the checks before it. The checks and the run are in the files
// restart_*.go.

// A Request specifies which members restart, and what changes. At most one of Settings, Renews, Binary and Image may be set.
type Request struct {
	Members  []string // each as [USER@]NAME[:PORT]; empty means all members
	OnlyHere bool     // do not log in to other hosts

	Settings map[string]string // from [ParseSettings]
	Renews   bool              // renew the certificates
	Binary   *os.File          // the new etcd binary, for systemd units
	Image    string            // the new etcd image, for static pods

	provision.Resumption
}

// Restarts restarts members one at a time. Call [Restarts.Check] first, [Restarts.Run] after the user's approval, and
// [Rollout.Close] at the end.
type Restarts struct {
	*Rollout
	Request
	tasks      []*hostTask
	endpoints  []string
	observeErr error    // why the cluster does not answer, or nil
	version    string   // the version of the new etcd
	kubeadm    *machine // the host that updates kubeadm's configuration; nil if no update is needed
	cas        []byte   // the CAs that the members trust, in PEM

	since    time.Time // when the restart began; zero until the hosts are told of it
	stopping *hostTask // the task whose member may be out of service, or nil

	isPartial    bool // the user has selected only some of the members
	lacksClients bool // the list of apiservers could not be read from etcd yet
}

// NewRestarts returns a rolling restart for the request. It does not log in to any host.
func NewRestarts(o Options, request Request) *Restarts {
	return &Restarts{Rollout: newRollout(o, new(membership.Observation)), Request: request, endpoints: o.Etcd.Endpoints}
}

// Check logs in to the hosts, and returns the planned work in execution order. It does not affect the running etcd.
func (r *Restarts) Check(ctx context.Context) (*Work, error) {
	w := &Work{Lines: []Line{}}
	for _, check := range []func(context.Context, *Work) error{
		r.findMembers, r.chooseMembers, r.findCertificates, r.stageEtcd, r.planTasks,
		r.awaitInterrupted, r.checkSafety, r.checkUpgrade, r.describe, r.planSettings,
	} {
		err := check(ctx, w)
		if f, is := errors.AsType[*remote.Failure](err); is && f.IsUsage() { // a host has rejected the user's input
			err = fail.As(fail.ErrUsage, err)
		}
		if err != nil {
			return nil, err
		}
	}
	return w, nil
}

// Unfinished is like [Rollout.Unfinished], but for a restart.
func (r *Restarts) Unfinished() []membership.Finding {
	return r.unfinishedFor(r.Resumption.Advice().Text)
}
