package audit

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/anonymous"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/status/observed"
)

func (o *observation) observeEtcd(ctx context.Context, options Options) error {
	if options.Etcd == nil {
		return errors.New("etcd's client URLs: pass --endpoints")
	}
	if err := o.observeMembers(ctx, options); err != nil {
		return fmt.Errorf("a response from etcd: check --endpoints (%w)", err)
	}

	for _, m := range o.etcd.Members {
		isSilent := etcdclient.IsTimeout(m.Err) && m.Status == nil
		for _, u := range m.ClientURLs {
			o.etcdPorts = append(o.etcdPorts, port{member: m.Label(), url: u, isOfSilent: isSilent})
		}
		for _, u := range m.PeerURLs {
			o.etcdPorts = append(o.etcdPorts, port{member: m.Label(), url: u, peer: true, isOfSilent: isSilent})
		}
	}

	// The checks of ports are about access from the network.
	o.etcdPorts = slices.DeleteFunc(o.etcdPorts, func(p port) bool { return etcdclient.IsSocket(p.url) })

	if client, ok := options.Etcd.(observed.Connector); ok {
		o.daemons, _ = observed.Daemons(ctx, client, o.etcd, "")
		o.lacksKubeSystem = observed.LacksKubeSystem(ctx, client, o.etcd)
	}

	o.probeEtcd(ctx)
	o.measureWrites(ctx, options)
	o.findV2Keys()
	return nil
}

// findV2Keys searches the data directory of this host's member for v2 keys. It does so only if a member runs etcd 3.5,
// because the keys would block its upgrade.
func (o *observation) findV2Keys() {
	runs35 := func(m membership.Member) bool { return m.Status != nil && strings.HasPrefix(m.Status.Version, "3.5.") }
	if !slices.ContainsFunc(o.etcd.Members, runs35) {
		return
	}

	if found, known := datadir.RunningHasV2Keys(o.etcd.ClusterID); known {
		o.v2Keys = &found
	}
}

// addFlags fills in the missing flags of members from their Pod manifests. The flags are missing if a member serves
// only gRPC at its client URLs.
func (o *observation) addFlags() {
	if o.etcd == nil {
		return
	}

	for i := range o.etcd.Members {
		m := &o.etcd.Members[i]
		if c := o.componentOn(o.hostOf(m), etcdName); c != nil && m.Status != nil && m.Status.Flags == nil {
			m.Status.Flags = c.args
		}
	}
}

// probeEtcd probes the client and peer ports of all members concurrently.
func (o *observation) probeEtcd(ctx context.Context) {
	var all fail.Group
	for i := range o.etcdPorts {
		all.Go(func() { o.etcdPorts[i].probe(ctx) })
	}
	all.Wait()
}

// etcdSteps is the number of consecutive steps in observing etcd that can each time out. The audit's timeout is divided
// among them.
const etcdSteps = 6

func (o *observation) observeMembers(ctx context.Context, options Options) error {
	var err error
	o.etcd, err = membership.Observe(ctx, options.Etcd, membership.ObserveOptions{
		Endpoints: options.Endpoints, Timeout: min(membership.AnswerTimeout, options.Timeout/etcdSteps),
		Now: options.Now, LookupHost: net.DefaultResolver.LookupHost, LeadsHere: options.LeadsHere,
	})
	if err != nil {
		return err
	}

	// etcd lists its members by id. Sort them by name, so that hosts are easier to find in the report.
	slices.SortStableFunc(o.etcd.Members, func(a, b membership.Member) int { return strings.Compare(a.Label(), b.Label()) })

	if o.etcd.Alarmed(membership.Corrupt) {
		// Compare the hashes of the members' data, because the alarm may name a healthy member. Only etcd's root user may
		// request hashes. If the request fails, the alarm is still reported.
		_, _ = membership.AgreeHash(ctx, options.Etcd, o.etcd)
	}

	return nil
}

// answerTimeout is the time limit for one short request.
const answerTimeout = 5 * time.Second

// silentTimeout is the time limit for a port of a member that has already used up its timeout. A firewall may block only the
// client port.
const silentTimeout = 500 * time.Millisecond

// probe connects to the port without a client certificate, and records the outcome in p.
func (p *port) probe(ctx context.Context) {
	limit := answerTimeout
	if p.isOfSilent {
		limit = silentTimeout
	}

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	u, err := url.Parse(p.url)
	if err != nil {
		return
	}

	if u.Scheme == "http" {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", u.Host)
		if err == nil {
			_, _, err = anonymous.Get(ctx, conn, "/version")
		}
		p.plain = err == nil // any HTTP response proves that the port works without TLS
		return
	}

	conn, cert, err := anonymous.Dial(ctx, u.Host, "")
	p.cert = cert
	p.issuers = issuers(conn)
	if err == nil {
		// With TLS 1.3, a server refuses a client without a certificate only after the handshake.
		_, _, err = anonymous.Get(ctx, conn, "/version")
		p.open = err == nil
	}
	p.refused = cert != nil && anonymous.Refused(err)
}
