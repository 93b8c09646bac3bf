package rollout

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/provision"
)

// findCertificates finds the certificates to renew, and has their replacements signed. The replacements stay in memory
// until the plan is approved.
func (r *Restarts) findCertificates(ctx context.Context, w *Work) error {
	if !r.Renews {
		return nil
	}

	if r.local == nil && r.Etcd.Cert != "" {
		w.warn("only as root does the command also renew " + r.Etcd.Cert + " of this host")
	}

	r.lacksClients = !r.seen.HasQuorum && !r.OnlyHere
	if r.lacksClients && !r.isPartial {
		w.warn("as soon as etcd serves, the apiservers that it lists get new certificates too, and restart in turn")
	} else if !r.OnlyHere && !r.lacksClients {
		client := r.Connect()
		defer client.Close()

		r.journal.Apiservers = apiserver.NewRegistry(client.Conn, r.endpoints, apiserver.DefaultEtcdPrefix).PodHosts(ctx)
		if err := r.reachApiservers(ctx, w); err != nil {
			return err
		}
	}

	r.addClients()
	for _, t := range r.tasks {
		if err := r.reissue(ctx, t, w); err != nil {
			return err
		}
	}
	if err := r.warnUnrenewed(ctx, w); err != nil {
		return err
	}

	r.tasks = slices.DeleteFunc(r.tasks, func(t *hostTask) bool { return len(t.change.Certificates) == 0 })
	if len(r.tasks) == 0 {
		return fail.WithHint(fail.Usagef("the members have no certificate files"),
			"a move to TLS has to be made by hand; with --auto-tls, delete DATA-DIR/fixtures on each host, and restart without this flag")
	}

	if slices.ContainsFunc(r.tasks, func(t *hostTask) bool { return t.host.IsNode }) {
		r.leaveToUser("the other certificates of Kubernetes were not renewed; to see when they expire: %s",
			advice.Command("kubeadm certs check-expiration"))
	}
	if len(r.apiservers) == 1 && r.hasTask(r.apiservers[0]) {
		w.warn("the API is down while its only apiserver restarts")
	}
	return nil
}

func (r *Restarts) hasTask(h *machine) bool {
	return slices.ContainsFunc(r.tasks, func(t *hostTask) bool { return t.host == h })
}

// addClients adds a task for each host that runs only etcd clients. It does nothing if the user selected only some members.
func (r *Restarts) addClients() {
	for _, h := range append(r.apiservers, r.local) {
		if h != nil && !r.isPartial && !r.hasTask(h) {
			r.tasks = append(r.tasks, &hostTask{host: h})
		}
	}
}

// warnUnrenewed warns about the certificates that are not renewed because the user selected only some members. Without the
// warning, those certificates would expire unnoticed.
func (r *Restarts) warnUnrenewed(ctx context.Context, w *Work) error {
	for _, h := range slices.DeleteFunc(slices.Clone(r.hosts), r.hasTask) {
		holders := provision.Holders{IsMember: h.Etcd.Owner.Cluster == r.seen.ClusterID, CAs: r.cas}
		left, err := provision.FindRenewable.On(ctx, h, holders)
		if err != nil {
			return err
		}

		for _, c := range left {
			line := fmt.Sprintf("%s on %s is not renewed, and expires on %s", c.CertFile, h, c.Expires.Format(time.DateOnly))
			w.warn(line)
			r.leaveToUser("%s", line)
		}
	}
	return nil
}

func (r *Restarts) reissue(ctx context.Context, t *hostTask, w *Work) (err error) {
	if t.change.Certificates != nil {
		return nil
	}

	holders := provision.Holders{IsMember: t.member.ID != 0, CAs: r.cas, CAFile: absolute(r.Etcd.CACert)}
	if t.host == r.local {
		holders.Cert, holders.Key = absolute(r.Etcd.Cert), absolute(r.Etcd.Key)
	}
	t.change.Certificates, err = provision.FindRenewable.On(ctx, t.host, holders)
	if err != nil {
		return err
	}

	for _, c := range t.change.Certificates {
		r.cas = c.CAs
		signer, err := r.findSigner(ctx, &c.Certificate)
		if errors.Is(err, provision.ErrNoKeyOfCA) {
			return fail.ReplaceHint(fmt.Errorf("%s: %s: %w", t.host, c.CertFile, err),
				"%s\nafter a renewal by other means: %s", fail.Hint(err), installer.Restart)
		}

		if err == nil {
			c.Issued, err = provision.Reissue.On(ctx, signer, c.Certificate)
		}
		if err != nil {
			return err
		}

		end := newExpiry(c)
		if end.Before(r.Now()) {
			return fail.WithHint(fail.Unsafef("the CA %s expired on %s", c.CAFile, end.Format(time.DateOnly)),
				"see docs/certificates.md#limits")
		}
		if end.Before(r.Now().AddDate(0, 11, 0)) {
			w.warn("the CA expires on " + end.Format(time.DateOnly) + ", and the new certificates with it: " +
				"see docs/certificates.md#replace-etcds-ca")
		}
	}
	return nil
}

func newExpiry(c *provision.Renewable) time.Time {
	return textfile.Certificates(c.Issued)[0].NotAfter
}

func absolute(name string) string {
	if full, err := filepath.Abs(name); err == nil && name != "" {
		return full
	}
	return name
}

func (t *hostTask) describeRenewal() string {
	var files, programs []string
	if t.member.ID != 0 {
		programs = append(programs, "etcd")
	}
	for _, c := range t.change.Certificates {
		files = append(files, filepath.Base(c.CertFile))
		if c.OfApiserver {
			programs = append(programs, "kube-apiserver")
		}
	}

	first := slices.MinFunc(t.change.Certificates, func(a, b *provision.Renewable) int { return newExpiry(a).Compare(newExpiry(b)) })
	what := "renew " + strings.Join(files, ", ") + " until " + newExpiry(first).Format(time.DateOnly)
	if len(programs) == 0 {
		return what
	}
	return what + ", and restart " + strings.Join(programs, " and ")
}

// expired returns the certificates of a host that have expired or will expire within an hour. The latter might expire
// before it is the host's turn to restart.
func (r *Restarts) expired(t *hostTask) []*provision.Renewable {
	lasts := func(c *provision.Renewable) bool { return c.Expires.After(r.Now().Add(time.Hour)) }
	return slices.DeleteFunc(slices.Clone(t.change.Certificates), lasts)
}

// renewExpired replaces the expired certificates on all hosts before any restart. A restarted member can connect only
// to peers with valid certificates.
func (r *Restarts) renewExpired(ctx context.Context) error {
	hasRenewed := false
	for _, t := range r.tasks {
		expired := r.expired(t)
		if len(expired) == 0 {
			continue
		}

		r.Progress.Doing(t.expiredStep())
		if _, err := provision.Renew.On(ctx, t.host, expired); err != nil {
			return err
		}

		for _, c := range expired {
			c.Expires = newExpiry(c)
			hasRenewed = true
		}
	}
	if !hasRenewed {
		return nil
	}

	err := r.await(ctx, "the members have not connected again yet", func() error {
		if err := r.observe(ctx); err != nil {
			return err
		}
		if count := r.seen.State().Count(); count.Able < count.Voters {
			return fail.WithHint(errors.New(r.seen.Summary()), "to start the missing members, %s", installer.Recover)
		}
		return nil
	})
	if err != nil {
		return err
	}

	return r.findLateClients(ctx)
}

// findLateClients adds tasks for the apiservers that were unknown during planning because etcd had no quorum.
func (r *Restarts) findLateClients(ctx context.Context) error {
	if !r.lacksClients {
		return nil
	}

	if err := r.observe(ctx); err != nil {
		return err
	}
	if !r.seen.HasQuorum {
		return errors.New(r.seen.Summary())
	}

	if err := r.findCertificates(ctx, new(Work)); err != nil {
		return err
	}
	// Warn that the list may be incomplete. An apiserver that runs under systemd is missing from the list in etcd if it
	// cannot connect to etcd.
	if len(r.apiservers) > 0 {
		r.leaveToUser("etcd has listed the apiservers %v; if there is another one, repeat the line on its host", r.apiservers)
	}

	return r.renewExpired(ctx)
}
