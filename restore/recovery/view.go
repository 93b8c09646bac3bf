// Package recovery plans how a control plane whose etcd is lost comes back on all of its hosts, and runs that plan.
//
// [View.Next] is a pure function of what the hosts report: it returns the next step, or none. [View.Plan] predicts all steps with it, and
// [Recovery.Run] observes the hosts again after each one. So the same call continues after a crash, a lost connection or Ctrl-C.
//
// These rules always hold:
//
//   - Nothing changes while the hosts, or the hosts and the store, belong to two clusters.
//   - The cluster comes back with its newest data. An empty cluster does not count, and another one is replaced only on request.
//   - Only a loss of data or of addresses, or a [Rollback], leads to a restore. An unseen host, a partition and an etcd that does
//     not start do not.
//   - No etcd starts that could bootstrap a cluster, and no kube-apiserver uses two clusters.
//   - Only approved steps run, and nothing is deleted: old data get another name.
//
// It is not offered to other programs: see docs/testing.md.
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

// A View is all that a plan depends on.
type View struct {
	Hosts       []*Host
	Unreachable []*Unreachable
	Backup      *Backup         // the newest usable one; nil: none is known
	Salvage     *Salvage        // the result of the last [View.SalvageDue], or nil
	Witnesses   *Witnesses      // nil until [View.NeedsWitnesses] was true
	Moves       provision.Moves // of the hosts that have new addresses; set by [View.Resolve]
	Options

	recipients []string // of a new backup, if only the installation names them
	progress
}

// Options are the choices of the user.
type Options struct {
	Gone      []string                  // hosts that will never start again, by name or address
	LoseAfter time.Time                 // writes after it may be lost; zero: none
	Replace   []string                  // clusters that may be replaced, by [State.Fingerprint]
	Revision  int64                     // up to which the log of the backup is restored; 0: its end
	Target    []membership.TargetMember // the members that the cluster will have; none: its old ones
	Rollback  *Rollback                 // from [View.BeginRollback]; View.Backup then ends at its moment

	RestoreID    string // gives a restored cluster ids that no earlier restore had
	CanEncrypt   bool   // a new backup
	CanSign      bool   // a new backup
	LacksSignKey bool   // backups have to be signed, and a new one cannot be
	LacksKey     bool   // the configuration names a key for new backups that cannot be read

	ConfigEncrypts bool     // the configuration has the recipients of a new backup
	WithFiles      []string // that it keeps in a new backup
	// StoresAreImplied means that only the default configuration names the stores. Their failure does not prevent a recovery from the disks.
	StoresAreImplied bool
}

// progress is what a run knows and no host reports.
type progress struct {
	done    []Kind
	skipped []Kind           // they have failed, and the recovery does without them
	failed  map[string]error // why the etcd of a host has not started, by its destination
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
