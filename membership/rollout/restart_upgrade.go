package rollout

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdversion"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/provision"
)

func (r *Restarts) upgrades() bool { return r.Binary != nil || r.Image != "" }

// stageEtcd puts the new etcd into a temporary directory of each host.
func (r *Restarts) stageEtcd(ctx context.Context, w *Work) (err error) {
	if !r.upgrades() {
		return nil
	}

	for _, t := range r.tasks {
		h := t.host
		staged := t.host.Etcd.StagedProgram()
		if err := r.checkUpgradable(h); err != nil {
			return err
		}

		r.Progress.Waiting(h.String() + " gets a copy of the new etcd")
		err = h.TempDir(ctx, path.Dir(staged))
		if err == nil && r.Binary != nil {
			err = remote.Send(ctx, h, staged, r.Binary)
		}
		if err != nil {
			return fmt.Errorf("copy etcd to %s: %w", h, err)
		}

		r.version, err = provision.StageEtcd.On(ctx, h, r.Image)
		if err != nil {
			return err
		}
		if path.Dir(h.Etcd.Program) == "/usr/bin" {
			w.warn("if " + h.Etcd.Program + " is from a package, its next update replaces the new etcd")
		}
	}

	return r.checkVersion()
}

func (r *Restarts) checkUpgradable(h *machine) error {
	switch {
	case h.isStackedNode():
		return fail.WithHint(fail.Unsafef("%s is a control-plane node, whose etcd belongs to kubeadm", h),
			"%s", advice.Command("kubeadm upgrade plan"))
	case h.Etcd.Configure != "":
		return fail.WithHint(fail.Unsafef("an installer owns the etcd on %s, and its next run would put the old version back", h),
			"upgrade etcd with that installer")
	case h.Etcd.IsPod && r.Image == "":
		return fail.WithHint(fail.Usagef("etcd on %s is a static pod", h), "pass an image, or name only the other members")
	case !h.Etcd.IsPod && h.Etcd.Program == "":
		return fail.WithHint(fail.Unsafef("%s on %s starts etcd through a script or a container", h.Etcd.File, h),
			"see docs/external-etcd.md#upgrade")
	case !h.Etcd.IsPod && r.Image != "":
		return fail.WithHint(fail.Usagef("etcd on %s is a unit of systemd", h), "pass a binary, or name only the other members")
	}
	return nil
}

// runningVersions returns the versions of the members that answer.
func (r *Restarts) runningVersions() (versions []string) {
	for _, m := range r.seen.Listed() {
		if m.Status != nil {
			versions = append(versions, m.Status.Version)
		}
	}
	return versions
}

// checkVersion returns an error if the new etcd version cannot run in the cluster. A member may go back to an older minor
// version as long as another member still runs that older version. This works because etcd takes the lowest version among
// the members as the cluster version.
func (r *Restarts) checkVersion() error {
	running := r.runningVersions()
	isNotNewer := func(v string) bool { return !etcdversion.Older(r.version, v) }
	if len(running) > 0 && !slices.ContainsFunc(running, isNotNewer) {
		return fail.WithHint(fail.Unsafef("etcd %s does not start in a cluster of etcd %s", r.version, running[0]),
			"etcdha makes no downgrade: see %s", advice.Command("etcdctl downgrade --help"))
	}

	if err := r.seen.CheckNewVersion(r.version); err != nil {
		return fail.ReplaceHint(fail.As(fail.ErrUnsafe, err), "upgrade by one minor version at a time")
	}
	return nil
}

func (r *Restarts) isOld(version string) bool { return etcdversion.Older(version, r.version) }

// raisesCluster reports whether this command upgrades the last members that run an older minor version of etcd.
func (r *Restarts) raisesCluster() bool {
	staysOld := func(m *membership.Member) bool {
		isUpgraded := slices.ContainsFunc(r.tasks, func(t *hostTask) bool { return t.member.ID == m.ID })
		return m.Status != nil && r.isOld(m.Status.Version) && !isUpgraded
	}
	return slices.ContainsFunc(r.runningVersions(), r.isOld) && !slices.ContainsFunc(r.seen.Listed(), staysOld)
}

func (r *Restarts) checkUpgrade(ctx context.Context, w *Work) error {
	if !r.upgrades() {
		return r.checkInstalled()
	}

	due := slices.DeleteFunc(r.due(), (*hostTask).resumes)
	// Skip the trial run of the upgrade if no new restart is due or the cluster has no quorum. In both cases, an earlier,
	// interrupted command has already done the trial run.
	if len(due) == 0 || !r.seen.HasQuorum {
		return nil
	}
	return r.rehearse(ctx, due[0], w)
}

// checkInstalled returns an error if the installed etcd has a different minor version than the running etcd, for
// example after a package update. The restart would then be an unchecked upgrade.
func (r *Restarts) checkInstalled() error {
	for _, t := range r.due() {
		m := r.seen.Member(t.member.ID)
		e := t.host.Etcd
		if m == nil || m.Status == nil || e.Program == "" {
			continue
		}

		if etcdversion.Older(m.Status.Version, e.Version) || etcdversion.Older(e.Version, m.Status.Version) {
			return fail.WithHint(fail.Unsafef("%s runs etcd %s, but %s is now %s", m.Label(), m.Status.Version, e.Program, e.Version),
				"put the old one back, or upgrade with all checks: %s", advice.Commandf("%s --etcd %s", installer.Restart, e.Program))
		}
	}
	return nil
}

// scratchStore is the directory for the temporary backup that tests an upgrade. It is on a member's host, because that
// host already has the data and can run the new etcd binary.
const scratchStore = "/var/lib/etcdha-upgrade"

// rehearse tests an upgrade in advance. It takes a temporary backup, audits the backup for upgrade problems, and restores
// the backup with the new etcd version.
func (r *Restarts) rehearse(ctx context.Context, t *hostTask, w *Work) error {
	r.Progress.Doing(fmt.Sprintf("rehearse a snapshot with etcd %s on %s", r.version, t.host))
	if err := t.host.TempDir(ctx, scratchStore); err != nil {
		return err
	}
	defer func() { _ = t.host.TempDir(ctx, scratchStore) }() // empty the directory to free the disk space

	store := "--store=" + scratchStore + "/store"
	spool := "--spool-dir=" + scratchStore
	_, err := t.host.command(ctx, "etcdha", "snapshot", "save", store, spool, "--endpoints="+r.endpointFor(t))

	// The audit checks every member for an upgrade from the version that the member runs now to the next version. That is
	// the wrong check for a member that is already upgraded, so run the audit only while no member has been upgraded.
	if err == nil && len(slices.DeleteFunc(r.runningVersions(), r.isOld)) == 0 {
		err = r.audit(ctx, t, store, w)
	}

	if err == nil {
		etcd := "--etcd=" + t.host.Etcd.StagedProgram()
		_, err = t.host.command(ctx, "etcdha", "restore", "rehearse", "latest", store, spool, "--members=1", etcd)

		// The temporary backup may lack an encryption key. That says nothing about the new etcd.
		if failure, ok := errors.AsType[*remote.Failure](err); ok && failure.IsFindings() {
			return nil
		}
	}
	return err
}

func (r *Restarts) audit(ctx context.Context, t *hostTask, store string, w *Work) error {
	var report struct {
		Results []struct {
			ID, Note string
			Findings []auditFinding
		}
	}
	out, err := t.host.command(ctx, "etcdha", "audit", "--write-out=json", store, "--endpoints="+r.endpointFor(t))
	if err != nil {
		return err
	}
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		return err
	}

	for _, result := range report.Results {
		if !strings.HasPrefix(result.ID, "upgrade-") {
			continue
		}

		if len(result.Findings) > 0 {
			return fail.WithHint(fail.Unsafef("%s: %s", result.ID, result.Findings[0].Text), "%s", result.Findings[0].advice())
		}
		if result.Note != "" && result.ID != "upgrade-flags" { // each host has already tested its flags with the new etcd
			w.warn("the check " + result.ID + " was not made: it needs " + result.Note)
		}
	}
	return nil
}

// versions is the answer of a member to GET /version. etcd 3.5 has no storage version.
type versions struct {
	Cluster string `json:"etcdcluster"`
	Storage string `json:"storage"`
}

func (r *Restarts) queryVersions(ctx context.Context, endpoint string) (v versions) {
	ctx, cancel := context.WithTimeout(ctx, membership.AnswerTimeout)
	defer cancel()

	if response, err := r.Etcd.Get(ctx, endpoint, "/version"); err == nil {
		defer response.Body.Close()
		_ = json.NewDecoder(response.Body).Decode(&v) // after an error, the versions stay empty
	}
	return v
}

// isIrreversible reports whether the cluster version is already too new for the host's previous etcd to start.
func (r *Restarts) isIrreversible(ctx context.Context, t *hostTask) bool {
	isNewer := func(endpoint string) bool {
		return etcdversion.Older(t.OldVersion, r.queryVersions(ctx, endpoint).Cluster)
	}
	return slices.ContainsFunc(r.endpoints, isNewer)
}

// awaitVersion waits until the cluster version and the storage version of each db are upgraded. The next upgrade requires both.
func (r *Restarts) awaitVersion(ctx context.Context) error {
	if !r.upgrades() || slices.ContainsFunc(r.runningVersions(), r.isOld) {
		return nil
	}

	return r.await(ctx, "the cluster has not raised its version yet", func() error {
		for _, m := range r.seen.Listed() {
			switch v := r.queryVersions(ctx, m.Endpoint); {
			case v.Cluster == "":
				r.leaveToUser("%s does not report the version of the cluster over HTTP; check it: %s",
					m.Label(), advice.Command("etcdha endpoint status"))
			case r.isOld(v.Cluster), r.isOld(v.Storage):
				return fmt.Errorf("%s has not raised the version of the cluster and of its db yet", m.Label())
			}
		}
		return nil
	})
}

// An auditFinding is a finding in the JSON output of "etcdha audit".
type auditFinding struct {
	Text, Remedy string
	Commands     []advice.Command
}

func (f auditFinding) advice() advice.Hint { return advice.Hint{Text: f.Remedy, Commands: f.Commands} }
