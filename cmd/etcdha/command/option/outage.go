package option

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// setupFor returns how this host runs the etcd of some endpoints. Tests replace it.
var setupFor = host.SetupFor

// explainOutages makes the command pass its error through the functions that explain a failed connection.
func explainOutages(ctx context.Context, c *cmdline.Call, config etcdclient.Config) {
	ctx = context.WithoutCancel(ctx) // the caller may cancel ctx before the command ends
	c.ExplainWith(func(err error) error {
		err = explainMissingCertificate(config, err)
		err = explainLearner(ctx, config, err)
		return ExplainOutage(ctx, config, err)
	})
}

// explainLearner names the voters in the hint of err if the only endpoint is a learner.
func explainLearner(ctx context.Context, config etcdclient.Config, err error) error {
	isRefused := errors.Is(err, etcdclient.ErrLearner) || errors.Is(err, etcdclient.ErrLearnerLogin)
	if !isRefused || len(config.Endpoints) != 1 {
		return err
	}

	voters := config.VotersOf(ctx, config.Endpoints[0])
	if len(voters) == 0 {
		return err
	}
	return fail.ReplaceHint(err, "this command needs a voter: --endpoints %s", text.Quote(strings.Join(voters, ",")))
}

// explainMissingCertificate replaces err if this host's etcd has rejected a connection without a client certificate, and none of
// etcd's own certificates could be used.
func explainMissingCertificate(config etcdclient.Config, err error) error {
	if config.Cert != "" || !etcdclient.IsRejected(err) {
		return err
	}

	setup, setupErr := setupFor(config.Endpoints)
	if setupErr != nil {
		return err
	}

	setup = host.AsListening(setup)
	_, _, missing := host.ClientCertificate(setup)
	usesTLS := slices.ContainsFunc(config.Endpoints, func(url string) bool { return !host.IsNotHTTPS(url) })
	if missing == nil || !usesTLS || !host.IsAmong(setup, config.Endpoints) {
		return err
	}

	own, _ := host.FindEtcd(nil, setup, "")
	return fail.WithHint(missing,
		"pass a certificate that the CA for clients has signed:\n  --endpoints %s --cacert %s --cert FILE --key FILE",
		strings.Join(config.Endpoints, ","), text.Quote(cmp.Or(config.CACert, own.CACert)))
}

// ExplainOutage replaces the hint of err if no endpoint answers, and one of them is an etcd on this host that has lost its
// data. The usual hint advises starting etcd, which could then bootstrap a new, empty cluster. If the endpoint is only the
// default, the hint names --endpoints first.
func ExplainOutage(ctx context.Context, config etcdclient.Config, err error) error {
	if err == nil || errors.Is(err, fail.ErrUnavailable) || !etcdclient.Down(err) {
		return err
	}

	setup, setupErr := setupFor(config.Endpoints)
	if setupErr != nil {
		return err
	}

	// The default endpoint is used only if neither a file nor a trusted process shows where this host's etcd listens.
	if setup.Path == "" && slices.Equal(config.Endpoints, []string{host.DefaultEndpoint}) {
		return fail.ReplaceHint(err, "if etcd listens at another address, pass its client URL with --endpoints\n%s", fail.Hint(err))
	}
	if !host.IsAmong(setup, config.Endpoints) {
		return err
	}

	// If an endpoint answers, the connection that failed was to another server.
	dir := host.EmptiedDataDir(setup)
	if dir == "" || slices.ContainsFunc(config.Endpoints, func(url string) bool { return config.Answers(ctx, url) == nil }) {
		return err
	}

	// Unfinished work comes first, because a recovery may have moved the data aside.
	for _, w := range unfinished.OnHost(cmdline.Now(), remote.IsLocked(cmdline.Now())) {
		if f := w.Finding(); w.StopsEtcd {
			return fail.ReplaceHint(err, "%s", advice.Lines(advice.Prose(f.Text), f.Remedy))
		}
	}

	remedy := installer.EmptiedHint(setup.ManagerOf(0).RecoverHint())
	return fail.ReplaceHint(err, "etcd's data is gone from %s on this host\n%s", dir, remedy)
}
