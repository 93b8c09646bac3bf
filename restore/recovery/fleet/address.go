package fleet

import (
	"context"
	"errors"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/restore/recovery"
)

// runner adapts a host connection to [provision.Runner].
type runner struct{ *hostConn }

func (r runner) Run(ctx context.Context, request remote.Request) (string, error) {
	request.Limit = recovery.Readdress.Limit(0)
	return r.Host.Run(ctx, request, nil)
}

// prepareMoves signs the certificates for the new addresses in advance, so that the plan can report a failure. It does
// not write to the hosts.
func (f *Fleet) prepareMoves(ctx context.Context, moves provision.Moves) {
	for _, c := range f.hosts {
		outdated, err := provision.FindOutdated.On(ctx, runner{c}, moves)
		for i := range outdated {
			err = errors.Join(err, f.sign(ctx, &outdated[i]))
		}
		c.move = provision.Move{Moves: moves, Certificates: outdated}
		c.report.Unmovable = err
	}
}

// sign issues a certificate on the first host that has the key of its CA.
func (f *Fleet) sign(ctx context.Context, cert *provision.Certificate) error {
	for _, c := range f.hosts {
		can, err := provision.CanSign.On(ctx, runner{c}, *cert)
		if can {
			cert.Issued, err = provision.Sign.On(ctx, runner{c}, *cert)
		}
		if can || err != nil {
			return err
		}
	}

	return fail.WithHint(fail.Unsafef("%s lacks the new address %s, and no host has the key of its CA", cert.CertFile, cert.Own[0]),
		"name the host with that key in --hosts, or install certificates with the new addresses; then repeat the command")
}
