package unfinished

import (
	"encoding/json"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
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
	// RestartFile is the file that stores a [Restart]. A restart can edit files on the host, and RestartFile holds the only
	// copy of their previous contents. It is therefore in a directory that survives a reboot.
	RestartFile = "/var/lib/etcdha-restart.json"

	// RosterFile is the file that lists a cluster's members while a recovery is in progress.
	RosterFile = "/var/lib/etcdha-roster.json"

	// RosterLife is how long [RosterFile] stays valid. An older file is ignored, because the operator may meanwhile have
	// finished the recovery by hand and changed the cluster's members.
	RosterLife = 24 * time.Hour
)

// A Restart is the record that a host keeps while an etcdha command is restarting members. The record is written before the
// command edits any file on any host. It is kept until the whole command has ended. Until the restart reaches the host, only
// Notice is set.
type Restart struct {
	Member datadir.Owner // IDs of the etcd member on this host; zero if the host runs only etcd clients
	At     time.Time
	IsOpen bool // true if this host's edit is still pending: it was neither confirmed nor undone

	Ways // GiveUp is "" if there is nothing to undo

	Notice *RestartNotice `json:",omitempty"`
}

// A RestartNotice describes a restart as a whole. Every host of the restart has one, and so does the host that runs the command.
type RestartNotice struct {
	Member datadir.Owner // the member on the host that keeps the notice, or zero
	Since  time.Time     // when the restart began; continuing the restart does not change it
	Stops  string        // the member that the restart is taking out of service, or ""

	Ways // as in [Restart]
}

// OnHost returns the unfinished work that is recorded on this host. Set isBusy if another command holds the host's lock.
func OnHost(now time.Time, isBusy bool) []Work {
	name, _ := os.Hostname()
	all := slices.Concat(findRecovery(now), findRestart(name))
	for i := range all {
		all[i].IsRunning = isBusy
	}

	return append(all, findRewiring(name)...)
}

func decode(name string, record any) bool {
	data, _ := textfile.ReadFS(host.Root, name[1:]) // on most hosts, the file does not exist
	return json.Unmarshal(data, record) == nil
}

// ReadRoster decodes [RosterFile] into roster, and returns when the file was written. It returns false if the file is
// missing, invalid or older than [RosterLife].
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

	w := Work{Code: finding.RecoveryUnfinished, What: "a recovery", Since: since, StopsEtcd: true}
	w.Ways = NewWays(installer.Recover, advice.Hintf("repair the cluster by hand, and run on each host: %s", advice.Command("rm "+RosterFile)))
	if r := roster.Rollback; r != nil {
		rollBack := installer.Recover.Edit(func(c advice.Command) advice.Command { return advice.Commandf("%s --at %s", c, text.Quote(r.At)) })
		w.What = "the rollback to " + r.At
		w.Ways = NewWays(rollBack, advice.Hintf("unless it has restored the data, %s", installer.Recover))
	}

	return []Work{w}
}

func findRestart(hostname string) []Work {
	var r Restart
	if !decode(RestartFile, &r) {
		return nil
	}

	notice := r.Notice
	if !isCurrent(r.Member) {
		r = Restart{}
	}

	w := Work{Code: finding.RestartUnfinished, What: "a restart of members", Since: r.At, StopsEtcd: r.IsOpen, Ways: r.Ways}
	// The notice takes precedence, so that all hosts describe the restart alike.
	if notice != nil && isCurrent(notice.Member) {
		w.Since = notice.Since
		w.Members = notice.Stops
		w.Ways = notice.Ways
	}
	if !r.IsOpen && w.Continue == "" {
		return nil
	}

	forget := advice.Command("rm " + RestartFile)
	// Choose the advice for abandoning the restart. Normally, the user just deletes the record file. But if the interrupted
	// restart may have left etcd stopped, the user must restart the member instead.
	if r.IsOpen && r.Member != (datadir.Owner{}) {
		forget = advice.Command("etcdha member restart")
		stopped := finding.Subjects(w.Members, etcdflags.OfHost("/").Value("name"))
		w.Members = strings.Join(slices.Compact(stopped), ",")
	}

	w.Ways = NewWays(w.ToContinue().Or(repeatCommand), w.ToGiveUp().Or(RunOn(hostname, forget)))
	return []Work{w}
}

// RunOn returns the advice to run a command on a host, in the format of [Ways].
func RunOn(hostname string, command advice.Command) advice.Hint {
	return advice.Hintf("run on %s: %s", hostname, command)
}

// isCurrent reports whether a record that was written for a member still applies to this host. It does not if the member
// has since been replaced or restored.
func isCurrent(member datadir.Owner) bool {
	return member == datadir.Owner{} || member == etcdflags.OfHost("/").Owner()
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

	command := func(servers []string) advice.Hint {
		return RunOn(hostname, advice.Command("etcdha apiserver rewire --etcd-servers "+text.Quote(strings.Join(servers, ","))))
	}

	return []Work{{
		Code: finding.RewiringUnfinished, What: "the rewiring of kube-apiserver on " + hostname, Since: r.Since, IsRunning: r.IsRunning,
		Ways: NewWays(command(r.To), command(r.From)),
	}}
}
