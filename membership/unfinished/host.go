package unfinished

import (
	"cmp"
	"encoding/json"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/host"
)

const (
	// RestartFile has a [Restart], and the only copy of the old files. It outlasts a reboot.
	RestartFile = "/var/lib/etcdha-restart.json"
	// RosterFile has the members of a cluster until its recovery has ended.
	RosterFile = "/var/lib/etcdha-roster.json"
	// RosterLife is how long that file counts. Later, people may have finished the recovery by hand, and changed the members.
	RosterLife = 24 * time.Hour
)

// A Restart is on a host from before its first edit until the whole command has ended.
type Restart struct {
	Member datadir.Owner // zero on a host that has only clients
	At     time.Time
	IsOpen bool // the change on this host was neither confirmed nor undone
	// Continue and GiveUp are as in [Work]. GiveUp is "" if nothing has to be taken back. Earlier versions wrote neither.
	Continue, GiveUp string
}

// OnHost returns the work whose records are on this host. isBusy means that another command has the lock of the host.
func OnHost(now time.Time, isBusy bool) []Work {
	name, _ := os.Hostname()
	all := slices.Concat(findRecovery(now), findRestart(name))
	for i := range all {
		all[i].IsRunning = isBusy
	}
	return append(all, findRewiring(name)...)
}

func decode(name string, record any) bool {
	data, _ := textfile.ReadFS(host.Root, name[1:]) // most hosts have none
	return json.Unmarshal(data, record) == nil
}

// ReadRoster decodes [RosterFile], if it counts. It returns when it was written.
func ReadRoster(now time.Time, roster any) (since time.Time, ok bool) {
	info, err := fs.Stat(host.Root, RosterFile[1:])
	if err != nil || now.Sub(info.ModTime()) > RosterLife {
		return since, false
	}
	return info.ModTime(), decode(RosterFile, roster)
}

func findRecovery(now time.Time) []Work {
	var roster struct{ Rollback *struct{ At string } }
	since, ok := ReadRoster(now, &roster)
	if !ok {
		return nil
	}
	w := Work{Code: finding.RecoveryUnfinished, What: "a recovery", Since: since, StopsEtcd: true, Continue: installer.Recover}
	w.GiveUp = "repair the cluster by hand, and run on each host: rm " + RosterFile
	if r := roster.Rollback; r != nil {
		w.What, w.Continue = "the rollback to "+r.At, installer.Recover+" --at "+text.Quote(r.At)
		w.GiveUp = "unless it has restored the data, " + installer.Recover
	}
	return []Work{w}
}

func findRestart(hostname string) []Work {
	var r Restart
	if !decode(RestartFile, &r) || !r.IsOpen && r.Continue == "" {
		return nil
	}
	if r.Member != (datadir.Owner{}) && r.Member != etcdflags.OfHost("/").Owner() { // the member was replaced or restored since
		return nil
	}
	forget, stopped := "rm "+RestartFile, ""
	if r.IsOpen && r.Member != (datadir.Owner{}) { // etcd may be stopped
		forget = "etcdha member restart"
		stopped = etcdflags.OfHost("/").Value("name")
	}
	return []Work{{
		Code: finding.RestartUnfinished, What: "a restart of members", Since: r.At, StopsEtcd: r.IsOpen, Members: stopped,
		Continue: cmp.Or(r.Continue, repeatLine), GiveUp: cmp.Or(r.GiveUp, "run on "+hostname+": "+forget),
	}}
}

func findRewiring(hostname string) []Work {
	f := host.FindAPIServer()
	if f == nil {
		return nil
	}
	r := (&apiserver.Site{Copies: apiserver.DefaultCopies}).Unfinished(f)
	if r == nil {
		return nil
	}
	line := func(servers []string) string {
		return "run on " + hostname + ": etcdha apiserver rewire --etcd-servers " + text.Quote(strings.Join(servers, ","))
	}
	return []Work{{
		Code: finding.RewiringUnfinished, What: "the rewiring of kube-apiserver on " + hostname, Since: r.Since, IsRunning: r.IsRunning,
		Continue: line(r.To), GiveUp: line(r.From),
	}}
}
