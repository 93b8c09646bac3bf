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

// String returns the name of the host.
func (r runner) String() string { return r.report.Name }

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
	var hosts []runner
	for _, c := range f.hosts {
		hosts = append(hosts, runner{c})
	}

	signer, err := provision.FindSigner(ctx, hosts, *cert)
	if errors.Is(err, provision.ErrNoKeyOfCA) {
		return fail.ReplaceHint(fail.Unsafef("%s lacks the new address %s, and %v", cert.CertFile, cert.Own[0], err),
			"%s\nif another host has the key, name it in --hosts; or install certificates with the new addresses", fail.Hint(err))
	}
	if err != nil {
		return err
	}

	cert.Issued, err = provision.Sign.On(ctx, signer, *cert)
	return err
}
