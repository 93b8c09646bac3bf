package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/jobs"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage"
)

// checkTimeout limits the check of one cluster or store. Individual requests have shorter timeouts.
const checkTimeout = 2 * time.Minute

// Checked holds the results of checking a cluster, a store or this host.
type Checked struct {
	Kind   string          `json:"kind"` // "cluster", "store" or "host"
	Name   string          `json:"name"`
	Checks snapshot.Checks `json:"checks"`
	Next   []NextRun       `json:"next,omitempty"`

	Hint advice.Hint `json:"hint,omitzero"` // advice for a failed check that does not fit into its detail

	id         string // the etcd cluster ID, or "" if unknown
	dbSize     int64  // the size of the cluster's largest database in bytes, or 0 if unknown
	spoolBytes int64  // bytes that the jobs of a cluster need in the spool directory
}

// Check checks all clusters and stores, a few at a time, and then this host. The results are in the order of the
// configuration.
func (s *Service) Check(ctx context.Context) ([]Checked, error) {
	f := s.first
	if s.Offline {
		return s.checkFile(), nil
	}

	results := make([]Checked, len(f.Clusters)+len(f.Stores))
	var group errgroup.Group
	group.SetLimit(f.Concurrency)
	fleet := s.fleet()

	for i, cluster := range f.Clusters {
		group.Go(func() error {
			results[i] = s.runCheck("cluster", cluster.Name, func(t *Checked) { s.checkCluster(ctx, cluster, t) })
			results[i].Next = nextRuns(cluster, fleet.Clusters[i], s.Jobs.Now())
			return nil
		})
	}
	for i, store := range f.Stores {
		group.Go(func() error {
			results[len(f.Clusters)+i] = s.runCheck("store", store.Name, func(t *Checked) { s.checkStore(ctx, store, t) })
			return nil
		})
	}
	err := group.Wait()

	warnOfDuplicateClusters(results)
	return append(results, s.checkHost(ctx, results)), errors.Join(err, ctx.Err())
}

// checkFile runs the checks that need only the configuration file. Errors in the file were already reported when it was read.
func (s *Service) checkFile() (results []Checked) {
	fleet := s.fleet()
	for i, cluster := range s.first.Clusters {
		t := Checked{Kind: "cluster", Name: cluster.Name, Next: nextRuns(cluster, fleet.Clusters[i], s.Jobs.Now())}
		t.add("file", "valid; variables, secrets, members and stores were not checked", nil)
		if e := cluster.Encryption; len(e.VerifyKeyFiles) > 0 && e.SignKeyFile == "" {
			t.add("keys", "", jobs.ErrUnsigned)
		}
		t.addRefusals(PlainBuckets(cluster))
		t.checkCapture(cluster)
		t.warnOfMissingSettings(s.first, cluster)
		t.checkAuditSkips(cluster)
		results = append(results, t)
	}
	return results
}

// runCheck calls check for one cluster or store, and returns the results. A panic becomes a failed check.
func (s *Service) runCheck(kind, name string, check func(*Checked)) Checked {
	t := Checked{Kind: kind, Name: name}
	err := func() (err error) {
		defer fail.Recover(s.log, &err)
		check(&t)
		return nil
	}()
	if err != nil {
		t.add(kind, "", err)
	}
	return t
}

func (s *Service) checkCluster(ctx context.Context, cluster config.Cluster, t *Checked) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	w, err := s.worker(s.first, cluster)
	if err != nil {
		t.add("keys", "", err)
		return
	}
	defer w.Close()

	if err := w.CheckIdentities(); err != nil {
		t.add("keys", "", err)
	}
	t.checkRehearsal(cluster.Rehearsal)
	if cluster.Has(jobname.VerifyForeign) {
		newest, err := w.NewestForeign(ctx)
		t.add("foreign", "the newest snapshot is "+newest.Key, err)
	}

	if cluster.IsOffline() {
		t.warnOfMissingSettings(s.first, cluster)
		return
	}

	if cluster.Saves() {
		t.addRefusals(w.CheckPlain(ctx))
	}
	if _, err := w.SealInstallation(); err != nil {
		t.warn("installation", "backups do not include the configuration and its secrets: %s", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	s.checkMembers(ctx, w, cluster, t)
}

func (s *Service) checkMembers(ctx context.Context, w *jobs.Worker, cluster config.Cluster, t *Checked) {
	err := w.AskEndpoints(ctx)
	seen := w.ObserveMembers(ctx)
	t.checkHostFiles(w) // needs the observed members, because the files are compared with the cluster

	if errors.Is(err, fail.ErrUsage) { // every other request would fail with the same error
		t.add("tls", "", fail.WithHint(err, "check tls.caFile, tls.certFile and tls.keyFile"))
		return
	}

	stale := slices.IndexFunc(seen.Findings, func(f status.Finding) bool { return f.Code == finding.EndpointStale })
	if stale >= 0 && cluster.OfHost { // only a warning, because this host can find the members without the stale endpoint
		t.warn("endpoints", "%s (%s)", seen.Findings[stale].Text, seen.Findings[stale].Remedy.OneLine())
	} else {
		t.add("endpoints", fmt.Sprintf("%d of %[1]d answer", len(cluster.Endpoints)), err)
	}

	t.id = seen.ID
	t.checkMemberHealth(seen)
	t.checkCapture(cluster)
	t.warnOfMissingSettings(s.first, cluster)
	t.checkAuditSkips(cluster)
	t.checkResources(cluster)
	t.checkZones(cluster.Zones, seen)

	t.add("lock", "this host can take part in the daemon election as instance "+s.Jobs.Instance, s.tryLock(ctx, cluster, seen))
	if cluster.Local != "" {
		t.checkLocalMember(ctx, w, cluster.Local)
	}

	byName := func(a, b status.Certificate) int { return cmp.Compare(a.Name, b.Name) }
	for _, cert := range slices.SortedFunc(slices.Values(seen.Certificates), byName) {
		var err error
		if !cert.Expires.After(s.Jobs.Now()) {
			err = fmt.Errorf("expired at %s", cert.Expires.UTC().Format(time.RFC3339))
		}
		t.add("certificate", cert.Name+" until "+cert.Expires.UTC().Format(time.DateOnly), err)
	}
}

// checkLocalMember checks the etcd member on this host. A member of another cluster causes only a warning, because the hosts of both
// clusters may share one configuration.
func (t *Checked) checkLocalMember(ctx context.Context, w *jobs.Worker, endpoint string) {
	local, err := w.Local(ctx)
	switch {
	case err != nil:
		t.add("local", "", err)
	case local == nil:
		t.warn("local", "%s is a member of another cluster, so this host cannot take emergency backups of cluster %s", endpoint, t.Name)
	default:
		t.add("local", local.Name+" at "+endpoint, nil)
		t.add("emergency", "this member can be backed up even if quorum is lost", w.CheckEmergency(ctx))
	}
}

// add appends the result of one check. If err is not nil, the check fails and the error replaces the detail text.
// The detail includes the error's hint, and the check's Hint says which parts of it are commands.
func (t *Checked) add(name, detail string, err error) {
	check := snapshot.Check{Name: name, Verdict: snapshot.Match, Detail: detail}
	if err != nil {
		check.Verdict = snapshot.Mismatch
		check.Detail = strings.ReplaceAll(err.Error(), "\n", "; ")
		if hint := fail.Hint(err); !hint.IsZero() {
			check.Detail += " (" + hint.Text + ")"
			check.Hint = hint
		}
	}
	t.Checks = append(t.Checks, check)
}

// checkMemberHealth checks that all members are healthy. A member that is down is not a configuration error, but the check still fails
// so that the operator learns of it now.
func (t *Checked) checkMemberHealth(seen status.Observation) {
	if seen.Err != "" {
		err := errors.New(seen.Err)
		if !seen.Hint.IsZero() {
			err = fail.WithHint(err, "%s", seen.Hint)
		}
		t.add("members", "", err)
		return
	}

	var down []string
	for _, m := range seen.Members {
		t.dbSize = max(t.dbSize, m.DBSize)
		if !m.Healthy {
			down = append(down, m.Name+": "+m.Err)
		}
	}
	if len(down) > 0 {
		t.add("members", "", errors.New(strings.Join(down, "; ")))
		return
	}

	t.add("members", fmt.Sprintf("%d of %[1]d healthy, quorum survives the loss of %d", len(seen.Members), max(seen.Margin, 0)), nil)
}

func (s *Service) checkStore(ctx context.Context, c config.Store, t *Checked) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	err := jobs.Probe(ctx, c, s.Jobs, func(f storage.Finding) { t.Checks = append(t.Checks, StoreCheck(f)) })
	if err != nil {
		t.add("store", "", err)
	}
}

// StoreCheck converts a finding about a store into a check result.
func StoreCheck(f storage.Finding) snapshot.Check {
	check := snapshot.Check{Name: f.Name, Verdict: snapshot.Match, Detail: f.Detail, Seconds: f.Took.Seconds()}
	switch {
	case f.Err != nil && f.Asked:
		check.Verdict = snapshot.Mismatch
		check.Detail = f.Err.Error()
	case f.Err != nil:
		check.Verdict = snapshot.NotAsked
		check.Detail = f.Err.Error()
	}
	return check
}

// Inspect calls [cronjobs.Daemon.Inspect] and adds the name of each cluster's active instance.
func (s *Service) Inspect(ctx context.Context) status.Fleet {
	fleet := s.daemon.Inspect(ctx)

	ctx, cancel := context.WithTimeout(ctx, s.Election.Renew)
	defer cancel()

	var requests fail.Group
	for i, cluster := range s.first.Clusters {
		if !fleet.Clusters[i].Quorum {
			continue
		}
		requests.Go(func() {
			r := s.checkingRegistry(cluster)
			defer r.Close()
			attendance, _ := r.Attending(ctx) // after an error, the active instance stays unknown
			fleet.Clusters[i].Active = attendance.Active
		})
	}
	requests.Wait()
	return fleet
}

func (s *Service) checkingRegistry(cluster config.Cluster) *jobs.Registry {
	return jobs.NewRegistry(cluster, jobs.RegistryOptions{
		Instance:      s.Jobs.Instance + "-check",
		LeaseDuration: s.Election.Lease,
		RetryPeriod:   s.Election.Retry,
		Now:           s.Jobs.Now,
		Log:           s.log,
	})
}
