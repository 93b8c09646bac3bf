// Package recovery plans and runs the recovery of a control plane whose etcd is lost, across all of its hosts.
//
// [View.Next] computes the next step as a pure function of the hosts' reports. [View.Plan] calls it repeatedly to predict
// all steps. [Recovery.Run] observes the hosts again after each step, so repeating the command resumes a recovery after
// a crash, a lost connection or Ctrl-C.
//
// These rules always hold:
//
//   - Nothing changes while the hosts, or the hosts and the store, belong to two clusters.
//   - The cluster is recovered with its newest data. An empty cluster is ignored, and a different cluster is replaced
//     only on request.
//   - Only a loss of data, a change of addresses or a [Rollback] leads to a restore. An unreachable host, a network
//     partition or an etcd that fails to start is not a reason to restore.
//   - etcd is never started if it could bootstrap a new cluster, and no kube-apiserver uses two clusters.
//   - Only approved steps run. Old data is renamed, never deleted.
package recovery

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A View holds all inputs of a plan: the hosts' reports, the backup and the user's options.
type View struct {
	Hosts       []*Host
	Unreachable []*Unreachable
	Backup      *Backup         // the newest usable backup, or nil
	Salvage     *Salvage        // the result of the last [View.SalvageDue], or nil
	Witnesses   *Witnesses      // collected only when [View.NeedsWitnesses] reports true
	Moves       provision.Moves // maps old host addresses to new addresses; set by [View.Resolve]
	Options

	// recipients are the public keys for a new backup, if they were taken from [Backup.Installation].
	recipients []string

	progress
}

// Options are the choices of the user.
type Options struct {
	Gone      []string                  // hosts that will never start again, by name or address
	LoseAfter time.Time                 // the user accepts losing writes after this time; zero accepts no loss
	Replace   []string                  // clusters that may be replaced, by [State.Fingerprint]
	Revision  int64                     // the revision to restore; 0 for the end of the change log
	Target    []membership.TargetMember // the members after the recovery; empty to keep the old members

	// Rollback is the result of [View.BeginRollback], or nil. If it is set, View.Backup ends at the requested moment.
	Rollback *Rollback

	// Began is when the command started. The revision of the restored cluster is derived from it.
	Began time.Time

	RestoreID    string // makes the IDs of an emptied etcd for Events unique
	CanEncrypt   bool   // whether a new backup can be encrypted
	LacksSignKey bool   // backups must be signed, but the signing key is missing
	LacksKey     bool   // a configured key for new backups cannot be read

	StoresRefusePlain bool // none of the stores would take an unencrypted backup

	ConfigEncrypts bool     // whether the configuration names recipients for new backups
	WithFiles      []string // the host files to include in a new backup

	// StoresAreImplied means that the stores come from the default configuration, not from the user. A failure of such
	// stores does not prevent a recovery from the members' disks.
	StoresAreImplied bool
}

// progress records the outcome of the steps of the current run, which the hosts do not report.
type progress struct {
	done    []Kind
	skipped []Kind           // failed steps that the recovery can do without
	failed  map[string]error // why etcd failed to start, keyed by [Host.Destination]
}

func (p *progress) hasDone(k Kind) bool { return slices.Contains(p.done, k) }

// Resolve combines the reports of the hosts. Call it once, before any other method.
func (v *View) Resolve() {
	v.ignoreCopies()
	v.identifyFile()
	v.findMoves()
	v.describeUnreachable()
	v.useInstallation()
	if v.checkIdentity() == nil {
		v.nameNewHosts()
	}
}

// hostOf returns the host of a member, or nil.
func (v *View) hostOf(m dbfile.Member) *Host {
	return first(v.where(func(h *Host) bool { return h.runs(m) }))
}

func (v *View) where(is func(*Host) bool) []*Host { return filter(v.Hosts, is) }

func filter[T any](all []T, is func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !is(item) })
}

// first returns the first item, or the zero value.
func first[T any](all []T) (item T) {
	if len(all) > 0 {
		return all[0]
	}
	return item
}

func intersect[T comparable](a, b []T) bool {
	return slices.ContainsFunc(a, func(item T) bool { return slices.Contains(b, item) })
}

func names(hosts []*Host) string {
	var all []string
	for _, h := range hosts {
		all = append(all, h.Name)
	}
	return strings.Join(all, ", ")
}

// HostsFlag returns --hosts for some hosts, with a leading space, or "" for none.
func HostsFlag(hosts []*Host) string {
	if len(hosts) == 0 {
		return ""
	}

	var all []string
	for _, h := range hosts {
		all = append(all, cmp.Or(h.Destination, h.Name))
	}
	return " --hosts " + text.Quote(strings.Join(all, ","))
}
