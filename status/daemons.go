package status

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
)

// OnceSuffix is appended to the name of an instance that exists for one run only. An active instance never hands over to such
// an instance.
const OnceSuffix = "/once"

// Daemon is an etcdha daemon that either runs a cluster's jobs or is ready to take them over.
type Daemon struct {
	Name string

	// Host is the daemon's host. It is empty if the host is unknown, or if Kubernetes can restart the daemon on another host.
	Host string

	// Member is the ID of the etcd member on the daemon's host. It is 0 if the host has no member or the ID is unknown.
	Member uint64

	// Keys is a digest of the public keys that the daemon encrypts to. It is empty if the keys are unknown.
	Keys string

	// Since is when the daemon registered itself in etcd, or zero if that is unknown.
	Since time.Time

	// Rejection is why the daemon has rejected its newest configuration. It is empty if the daemon has accepted it.
	Rejection string

	// Unguarded is the ID of the member on the daemon's host if that member belongs in [Observation.Unguarded], and otherwise 0.
	Unguarded uint64

	// Backups is the daemon's report; see [Cluster.BackupReport].
	Backups BackupReport
}

// Daemons is a list of daemons, sorted by name. A nil list means that the daemons are unknown.
type Daemons []Daemon

// String returns the names and hosts of the daemons, for display.
func (all Daemons) String() string {
	var names []string
	for _, d := range all {
		if d.Host != d.Name {
			d.Name += withPrefix(" on ", d.Host)
		}
		names = append(names, d.Name)
	}
	return strings.Join(names, ", ")
}

// OnlyHost returns the name of the host if all daemons run on one host, and "" otherwise. Two hosts can have the same
// name, so the daemons must also report the same ID for their local etcd member.
func (all Daemons) OnlyHost() string {
	if len(all) == 0 || slices.ContainsFunc(all, func(d Daemon) bool { return d.Host != all[0].Host || d.Member != all[0].Member }) {
		return ""
	}
	return all[0].Host
}

// registrationDelay is the time that a daemon gets after its start to register itself in etcd.
const registrationDelay = 20 * time.Second

// KnownDaemons returns the daemons that are registered in etcd. It returns nil if the list was read just after this
// daemon started, because this daemon may not have registered itself yet.
func (c *Cluster) KnownDaemons() Daemons {
	if c.Observed.Sub(c.Since) < registrationDelay {
		return nil
	}
	return c.Daemons
}

// checkDaemons adds a warning if the failure of one host would stop the backups of a cluster with several voters.
//
// It adds nothing while a member is down or a store fails. Either problem can explain why a daemon is missing, and other
// checks already report both.
func (j *judgement) checkDaemons() {
	isExplained := slices.ContainsFunc(j.Members, func(m Member) bool { return !m.Healthy }) || j.anyStoreFails()
	if isExplained || j.voterCount() < 2 || !j.InSight(j.now) {
		return
	}

	if host := j.KnownDaemons().OnlyHost(); host != "" {
		hint := advice.Hintf("to set up or update the daemon on another node, run this on %s: %s\n"+
			"if another node already has a daemon, %s", host, initHost, daemonLogHint)
		j.add(Warning, hint, "only %s has a working daemon: backups will stop if that host fails", host)
		j.setBrief("only " + host + " has a working daemon")
	}
}

// copyKeysHint is the remedy for hosts with different keys.
var copyKeysHint = advice.Hintf("to copy the keys to the other hosts, run this on a host that has the correct keys: %s", initHost)

// checkDaemonKeys reports a danger if the daemons encrypt backups to different keys. This means that one daemon has
// missed a key change. The daemons' keys must be compared, because the outdated daemon cannot see the problem in its own
// backups.
func (j *judgement) checkDaemonKeys() {
	byKeys := make(map[string]Daemons)
	for _, d := range j.KnownDaemons() {
		if d.Keys != "" {
			byKeys[d.Keys] = append(byKeys[d.Keys], d)
		}
	}
	if len(byKeys) < 2 || !j.InSight(j.now) {
		return
	}

	var groups []string
	for _, group := range byKeys {
		groups = append(groups, group.String())
	}
	slices.Sort(groups)

	j.add(Danger, copyKeysHint, "the daemons encrypt to different keys: the keys on %s", strings.Join(groups, " differ from those on "))
	j.setBrief("the daemons encrypt to different keys")
}

// checkDaemonConfigs adds a warning for each daemon that still runs with an earlier configuration.
func (j *judgement) checkDaemonConfigs() {
	if !j.InSight(j.now) {
		return
	}

	for _, d := range j.Daemons {
		if d.Rejection == "" {
			continue
		}

		hint := advice.Hintf("on %s, correct what this command reports: %s\n"+
			"if it reports nothing, the daemon has an older binary or other variables: restart it", d.place(), checkDaemon)
		j.addWithError(Warning, hint, d.Rejection, "daemon %s has rejected its new configuration, and still uses the old one", d.Name)
	}
}
