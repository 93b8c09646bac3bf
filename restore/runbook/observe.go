package runbook

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/clusterkeys"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/snapshot"
)

// Observe returns a Cluster with the voting members and the kube-apiservers filled in. The caller adds the connection
// settings with [Cluster.AddHosts] and [Cluster.AddStores].
func Observe(ctx context.Context, o *membership.Observation, registry apiserver.Registry) (*Cluster, error) {
	c := &Cluster{ID: o.ClusterID, DataDir: datadir.Default}
	for _, m := range o.Listed() {
		if !m.Learner {
			c.Members = append(c.Members, membership.Listed{Name: m.Label(), PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs})
		}
	}
	if len(c.Members) == 0 {
		return nil, errors.New("cannot determine the cluster's members")
	}
	slices.SortFunc(c.Members, func(a, b membership.Listed) int { return strings.Compare(a.Name, b.Name) })

	var err error
	c.Kubernetes, err = registry.Kubernetes(ctx)
	if err != nil {
		return nil, fmt.Errorf("look for Kubernetes objects: %w", err)
	}

	endpoints, err := registry.Endpoints(ctx)
	if err != nil {
		return nil, fmt.Errorf("find the kube-apiservers: %w", err)
	}
	c.addAPIServers(endpoints)

	return c, nil
}

func (c *Cluster) addAPIServers(endpoints []apiserver.Endpoint) {
	c.Stacked = len(endpoints) > 0
	for _, e := range endpoints {
		host := c.hostAt(e.Address)
		if report := e.Report; report != nil {
			if e.Address == "" || host == e.Address {
				host = report.Host
			}
			c.Stacked = c.Stacked && report.Topology == apiserver.Stacked
		}
		c.Stacked = c.Stacked && slices.ContainsFunc(c.Members, func(m membership.Listed) bool { return m.Name == host })

		if !slices.Contains(c.APIServers, host) {
			c.APIServers = append(c.APIServers, host)
		}
	}
}

// AddBackup stores two backups in c.Backup. One is newest, the cluster's newest backup. The other is the newest backup that
// has passed a test restore, among the backups from the same unbroken history of the cluster. AddBackup searches catalogs for
// that second backup. The caller passes one catalog for each backup store that holds newest.
func (c *Cluster) AddBackup(ctx context.Context, newest *snapshot.Backup, catalogs ...*snapshot.Catalog) error {
	c.Backup = &Backup{ID: newest.ID, Lineage: newest.Cluster.Lineage, Revision: newest.Revision, Files: newest.Files != nil}
	if f := newest.Files; f != nil && f.Keys != "" {
		c.Backup.lacksKeys = clusterkeys.Set(f.Keys).Lacks() != ""
	}
	c.Backup.storage = newest.StorageVersion
	if newest.Encryption != nil {
		c.Backup.Recipients = newest.Encryption.Recipients
	}

	for _, catalog := range catalogs {
		if err := c.addRehearsed(ctx, catalog, newest); err != nil {
			return err
		}
	}
	return nil
}

// addRehearsed searches one catalog for the newest backup that has passed a test restore. It stores that backup's id and the
// time of the test in c.Backup, unless c.Backup already holds a more recent test.
func (c *Cluster) addRehearsed(ctx context.Context, catalog *snapshot.Catalog, newest *snapshot.Backup) error {
	found, err := catalog.Find(ctx, snapshot.Search{Ref: snapshot.LatestRehearsed, Skip: func(l snapshot.Listing) bool {
		return l.Lineage != newest.Cluster.Lineage || l.ReportedAt(snapshot.ReportRehearsal).IsZero()
	}})
	if errors.Is(err, fail.ErrUsage) { // the store has no rehearsed backup
		return nil
	}
	if err != nil {
		return err
	}

	report, err := catalog.LatestReport(ctx, found.Backup, snapshot.ReportRehearsal)
	if report != nil && report.Time.After(c.Backup.RehearsedAt) {
		c.Backup.Rehearsed = found.Backup.ID
		c.Backup.RehearsedAt = report.Time
	}
	return err
}
