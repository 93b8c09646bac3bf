package status

import (
	"slices"
	"strings"
	"time"
)

// Daemon is an instance that is active for a cluster, or ready to take over.
type Daemon struct {
	Name   string
	Host   string    // "" if it is not known, or if Kubernetes would start the daemon on another host
	Member uint64    // id of the member on its host; 0: none, or not known
	Keys   string    // a digest of its recipients; "" if they are not known
	Since  time.Time // when it joined the attendance list; zero: not known
}

// Daemons are sorted by name. nil means that they are not known.
type Daemons []Daemon

// String lists the daemons for people.
func (all Daemons) String() string {
	var names []string
	for _, d := range all {
		if d.Host != d.Name {
			d.Name += after(" on ", d.Host)
		}
		names = append(names, d.Name)
	}
	return strings.Join(names, ", ")
}

// OnlyHost returns the host whose failure would stop all daemons, or "". Two hosts may have the same name, but not the same member.
func (all Daemons) OnlyHost() string {
	if len(all) == 0 || slices.ContainsFunc(all, func(d Daemon) bool { return d.Host != all[0].Host || d.Member != all[0].Member }) {
		return ""
	}
	return all[0].Host
}

// attendDelay is longer than a daemon needs after its start to replace its entry on the attendance list.
const attendDelay = 20 * time.Second

// KnownDaemons returns nil if the last observation may lack the instance that has made it.
func (c *Cluster) KnownDaemons() Daemons {
	if c.Observed.Sub(c.Since) < attendDelay {
		return nil
	}
	return c.Daemons
}

// daemons warns if the cluster would survive the failure of a host, and its backups would not. A member that is down, or a store
// that fails, explains missing daemons and has its own reason.
func (j *judgement) daemons() {
	isExplained := slices.ContainsFunc(j.Members, func(m Member) bool { return !m.Healthy }) ||
		slices.ContainsFunc(j.Stores, func(s Store) bool { return s.Err != "" })
	if isExplained || j.voters() < 2 || !j.InSight(j.now) {
		return
	}
	if host := j.KnownDaemons().OnlyHost(); host != "" {
		hint := "to set up or update the daemon on another node, run this on " + host + ": etcdha init --hosts HOST\n" +
			"if another node already has a daemon, " + daemonLog
		j.add(Warning, hint, "only %s has a working daemon: backups will stop if that host fails", host)
		j.setBrief("only " + host + " has a working daemon")
	}
}

// spreadKeys is the remedy for hosts with different keys.
const spreadKeys = "to copy the keys to the other hosts, run this on a host that has the correct keys: etcdha init --hosts HOST"

// sameKeys finds a daemon that has missed a change of keys. While it is active, its own backups look right to it.
func (j *judgement) sameKeys() {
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
	j.add(Danger, spreadKeys, "the daemons encrypt to different keys: the keys on %s", strings.Join(groups, " differ from those on "))
	j.setBrief("the daemons encrypt to different keys")
}
