package command

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// restoreCheckOptions are the flags of restore check.
type restoreCheckOptions struct {
	spoolDir string
	moment   momentOptions
	source   sourceOptions
}

func restoreCheckCommand() *cli.Command {
	o := new(restoreCheckOptions)
	return &cli.Command{
		Name:      "check",
		Usage:     "compare the restored cluster with the snapshot, and show what remains to be done",
		UsageText: "etcdha restore check backup.db",
		ArgsUsage: fileOrID,
		Description: `Run it when the restored cluster serves. It reads the cluster and changes nothing. The exit
code is 10 if something is missing.`,
		Flags:  slices.Concat([]cli.Flag{spoolFlag(&o.spoolDir)}, o.moment.flags(), o.source.flags()),
		Action: action(checkRestored, o),
	}
}

func checkRestored(ctx context.Context, c *call, o *restoreCheckOptions) error {
	arg, err := c.oneArg(fileOrID) // after a restore, a moment alone could choose a backup of the new cluster
	if err != nil {
		return err
	}
	src, err := o.moment.open(ctx, c, &o.source, arg)
	if err != nil {
		return err
	}
	was, err := readRestoredFrom(ctx, src, o.spoolDir)
	if err != nil {
		return err
	}
	config, err := o.source.etcd.connection(ctx, c)
	if err != nil {
		return err
	}
	is, err := seeRestored(ctx, config)
	if err == nil {
		err = o.refuseOwn(ctx, c, arg, src, is)
	}
	if err != nil {
		return err
	}
	printText(c.stdout, "Cluster %x, compared with %s\n", is.members.ClusterID, src.Name)
	checks := was.compare(is)
	printChecks(c.stdout, checks)
	if was.kubernetes {
		printRemaining(ctx, c, src, is, o.source.etcd)
	}
	return checks.Err()
}

// refuseOwn refuses a backup of the restored cluster itself. After the first one, latest no longer means the backup that
// was restored. An id is not refused: a cluster that etcdctl restored with the old token may look like the old one.
func (o *restoreCheckOptions) refuseOwn(ctx context.Context, c *call, arg string, src *source.Source, is *restoredCluster) error {
	if src.Backup == nil || strings.HasPrefix(src.Backup.ID, arg) || is.status == nil {
		return nil
	}
	own, err := src.Catalog.SameLife(ctx, src.Backup, is.status)
	if err == nil && own {
		return fail.WithHint(fail.Usagef("%s is a backup of this cluster itself, which was not restored since", src.Name),
			"give the id of the backup that was restored: etcdha snapshot list")
	}
	return err
}

// restoredFrom is what a snapshot had.
type restoredFrom struct {
	revision int64
	highest  int64 // revision that the cluster is known to have had; 0: not known
	keys     int64
	leases   *int // nil: not known
	voters   []string

	kubernetes bool
}

// readRestoredFrom reads what a snapshot had. Unless it is a backup with a manifest, it is verified in spoolDir.
func readRestoredFrom(ctx context.Context, src *source.Source, spoolDir string) (*restoredFrom, error) {
	if !src.IsBackup() {
		opened, err := src.Verify(ctx, spoolDir)
		if err != nil {
			return nil, err
		}
		defer opened.Close()
		if err := opened.Readable(); err != nil {
			return nil, err
		}
		r := opened.Report
		var highest int64
		if src.Backup != nil {
			if highest, err = highestRevision(ctx, src); err != nil {
				return nil, err
			}
		}
		return &restoredFrom{revision: r.CurrentRevision(), highest: highest, keys: r.TotalKeys, leases: &r.Leases, voters: votersOf(r), kubernetes: r.Values.HasKubernetes()}, nil
	}
	b := src.Backup
	highest, err := highestRevision(ctx, src)
	was := &restoredFrom{revision: b.Revision, highest: highest, keys: b.TotalKeys, leases: b.Leases, kubernetes: b.Values.HasKubernetes()}
	for _, m := range b.Members {
		if !m.Learner {
			was.voters = append(was.voters, m.Name)
		}
	}
	return was, err
}

func votersOf(r *dbfile.Report) (names []string) {
	for _, m := range r.Members {
		if !m.IsLearner {
			names = append(names, m.Name)
		}
	}
	return names
}

// restoredCluster is a cluster after a restore.
type restoredCluster struct {
	members  *membership.Observation
	status   *pb.StatusResponse // nil: no member has caught up
	revision int64
	keys     int64
	leases   int
	nodes    []restoredNode
	nodesErr error
}

func seeRestored(ctx context.Context, config etcdclient.Config) (*restoredCluster, error) {
	m := &members{client: connectMembers(config), endpoints: config.Endpoints}
	defer m.client.Close()
	seen, err := m.observe(ctx)
	if err != nil {
		return nil, withOrder(err)
	}
	return readRestored(ctx, config, seen)
}

// readRestored reads the revision, the keys, the leases and the nodes of a cluster from a member that has caught up.
func readRestored(ctx context.Context, config etcdclient.Config, seen *membership.Observation) (*restoredCluster, error) {
	is := &restoredCluster{members: seen}
	i := slices.IndexFunc(seen.Members, func(m membership.Member) bool { return m.CaughtUp })
	if i < 0 {
		return is, nil // the check of the voters says so
	}
	endpoint := seen.Members[i].Endpoint
	client, err := config.Dial(endpoint)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, config.CommandTimeout)
	defer cancel()
	all, err := client.Get(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithCountOnly())
	if err != nil {
		return nil, etcdclient.Explain(endpoint, err)
	}
	leases, err := client.Leases(ctx)
	if err != nil {
		return nil, etcdclient.Explain(endpoint, err)
	}
	status, err := client.Status(ctx, endpoint)
	if err != nil {
		return nil, etcdclient.Explain(endpoint, err)
	}
	is.status = (*pb.StatusResponse)(status)
	is.revision, is.keys, is.leases = all.Header.Revision, all.Count, len(leases.Leases)
	is.nodes, is.nodesErr = readNodes(ctx, client)
	return is, nil
}

// compare compares a snapshot with the cluster that was restored from it, and may have been written to since.
func (was *restoredFrom) compare(is *restoredCluster) snapshot.Checks {
	checks := snapshot.Checks{was.compareVoters(is.members)}
	if is.revision == 0 {
		return checks
	}
	return append(checks, was.compareRevision(is.revision), was.compareKeys(is), was.compareLeases(is.leases), checkAlarms(is.members))
}

func (was *restoredFrom) compareVoters(o *membership.Observation) snapshot.Check {
	check := snapshot.Check{Name: "voters", Verdict: snapshot.Match}
	var names []string
	for _, m := range o.Listed() {
		if !m.Learner {
			names = append(names, m.Label())
		}
	}
	n := o.State().Count()
	check.Detail = fmt.Sprintf("%s: %d of %d healthy", strings.Join(names, ", "), n.Able, n.Voters)
	if n.Able < n.Voters {
		check.Verdict = snapshot.Mismatch
		check.Detail += "; etcdha member status shows why"
	}
	if before := len(was.voters); before > n.Voters {
		check.Detail += fmt.Sprintf("; there were %d: %s", before, strings.Join(was.voters, ", "))
		if n.Able == n.Voters {
			check.Verdict = snapshot.NotComparable
		}
	}
	return check
}

// raised is more than a cluster writes between its restore and the check, and less than any bump.
const raised = 1_000_000

// compareRevision fails if the revision went back. Watchers of Kubernetes miss changes then.
func (was *restoredFrom) compareRevision(revision int64) snapshot.Check {
	check := snapshot.Check{Name: "revision", Verdict: snapshot.Match, Detail: fmt.Sprintf("%d, and %d in the snapshot", revision, was.revision)}
	switch {
	case revision < was.revision:
		check.Verdict = snapshot.Mismatch
		check.Detail += ": this cluster was not restored from it"
	case was.kubernetes && revision < max(was.highest, was.revision+raised):
		check.Verdict = snapshot.Mismatch
		check.Detail += ": it was not raised, and controllers and kubelets miss changes; restore again with --kubernetes"
	}
	return check
}

// compareKeys compares the number of keys. Since the restore, each write can have added or removed one.
func (was *restoredFrom) compareKeys(is *restoredCluster) snapshot.Check {
	writes := max(0, is.revision-was.revision) % restore.KubernetesBump
	check := snapshot.Check{Name: "keys", Verdict: snapshot.Match, Detail: fmt.Sprintf("%d, and %d in the snapshot; %d writes since", is.keys, was.keys, writes)}
	const marker = 1 // a raised revision has a record without a key, which counts in a snapshot
	if missing := was.keys - is.keys; missing > writes+marker {
		check.Verdict = snapshot.NotComparable // one request can delete many
		check.Detail += fmt.Sprintf(": %d are missing", missing)
		switch {
		case was.leases != nil && is.leases < *was.leases:
			check.Detail += ", as leases have ended, and their keys with them"
		case was.kubernetes:
			check.Verdict = snapshot.Mismatch
		}
	}
	return check
}

// compareLeases only shows both numbers, because leases end by themselves.
func (was *restoredFrom) compareLeases(leases int) snapshot.Check {
	check := snapshot.Check{Name: "leases", Verdict: snapshot.Match, Detail: fmt.Sprint(leases)}
	if was.leases != nil {
		check.Detail += fmt.Sprintf(", and %d in the snapshot", *was.leases)
	}
	return check
}

func checkAlarms(o *membership.Observation) snapshot.Check {
	check := snapshot.Check{Name: "alarms", Verdict: snapshot.Match, Detail: "none"}
	if len(o.Alarms) == 0 {
		return check
	}
	var types []string
	for _, a := range o.Alarms {
		types = append(types, string(a.Type))
	}
	check.Verdict = snapshot.Mismatch
	check.Detail = strings.Join(slices.Compact(types), ",") + ", which the snapshot can have had: etcdha member status says what to do"
	return check
}
