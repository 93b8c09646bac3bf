package auditcmd

import (
	"context"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/kinds"
)

// auditSources holds the flags that select the Kubernetes API, etcd and stores for the audit and topology commands.
type auditSources struct {
	kubeconfig string
	timeout    time.Duration
	etcd       option.Connection
	store      option.Store

	live snapshot.EtcdConfig // connection settings for the running cluster, set by the open method
}

func (o *auditSources) flags() []cli.Flag {
	o.store.Need = option.Optional
	return slices.Concat([]cli.Flag{
		kubeconfigFlag(&o.kubeconfig),
		&cli.DurationFlag{
			Name:        "wait",
			Destination: &o.timeout,
			Value:       30 * time.Second,
			Action:      cmdline.Positive("wait"),
			Usage:       "total `TIME` limit for collecting information",
		},
	}, o.store.Flags(), o.etcd.Flags())
}

// open converts the flags to audit options. The caller must call done after the audit to close the etcd client.
func (o *auditSources) open(ctx context.Context, c *cmdline.Call) (options audit.Options, done func(), err error) {
	options = audit.Options{Kubeconfig: o.kubeconfig, LeadsHere: host.LeadsHere, Timeout: o.timeout, Now: cmdline.Now, Log: c.Log}

	// Take the expected job times from the daemon's configuration only if the audited backups belong to the running
	// cluster. [daemoncmd.StartVerdict] tests the same condition.
	if s := o.store.Settings; s.Live != nil && s.Cluster == s.Live {
		options.Expected = cronjobs.Expected(*s.Live, cmdline.Now())
	}

	for _, url := range o.store.URLs.Value() {
		store, err := o.openStore(ctx, c, url)
		if err != nil && o.store.IsImplied() {
			c.Log.Warn("skipping the backup checks", "error", err)
			continue
		}
		if err != nil {
			return options, nil, err
		}
		options.Stores = append(options.Stores, store)
	}

	config, err := o.etcd.Config(ctx, c)
	if err != nil {
		return options, nil, err
	}
	o.live = config

	members := option.ConnectMembers(config)
	options.Etcd = members
	options.Endpoints = config.Endpoints
	return options, func() { members.Close() }, nil
}

// openStore returns a store that the audit opens later. A malformed URL is an error now, whereas an unreadable store
// becomes a finding.
func (o *auditSources) openStore(ctx context.Context, c *cmdline.Call, rawURL string) (audit.Store, error) {
	catalog, err := o.store.NewCatalog(ctx)
	if err != nil {
		return audit.Store{}, err
	}
	catalog.Connect = func(ctx context.Context) (*snapshot.Cluster, error) { return option.ConnectBriefly(ctx, o.live) }

	open := func(ctx context.Context) (_ *snapshot.Catalog, err error) {
		catalog.Store, err = o.store.Open(ctx, c, rawURL, false)
		if err != nil {
			return nil, err
		}
		return catalog, o.store.FindBackups(ctx, c, catalog)
	}

	kind, u, ok := kinds.Find(o.store.WithParams(rawURL))
	if !ok { // the URL is invalid, and open returns the error that explains why
		_, err := open(ctx)
		return audit.Store{}, err
	}

	_, place, err := kind.Parse(u)
	return audit.Store{URL: place, Open: open}, err
}
