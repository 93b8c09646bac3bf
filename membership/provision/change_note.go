package provision

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership"
)

// noteFile outlasts a reboot, because it has the only copy of the old files. Tests change it.
var noteFile = "/var/lib/etcdha-restart.json"

// A note records a change from before its first edit until the whole command has ended.
type note struct {
	Member     datadir.Owner
	Change     string // see [Change.id]
	At         time.Time
	IsOpen     bool
	Old, New   map[string][]byte // the edited files; nil in Old: it did not exist
	Program    string            // the binary that was replaced, or ""
	Version    string            // of etcd before the change
	Etcd       int               // the process from before
	Apiserver  string            // likewise
	NeedsReady bool              // the apiserver depends on the change
}

// noteLife is how long a finished step counts for a repeated command. A later one may have another reason.
const noteLife = time.Hour

// id is the same for a repeated command.
func (c Change) id() string {
	sum := ""
	if c.Upgrades {
		sum, _ = sumOf(lookAtEtcd().StagedProgram())
	}
	return fmt.Sprint(c.Settings, len(c.Certificates) > 0, sum)
}

// readNote ignores the note of another member. That of another change counts only if it has left etcd down.
func (c Change) readNote() (n note) {
	data, _ := textfile.Read(noteFile) // most hosts have none
	if json.Unmarshal(data, &n) != nil || n.Member != c.Member {
		return note{}
	}
	if isDown := n.IsOpen && c.process() == 0; n.Change != c.id() && !isDown {
		return note{}
	}
	return n
}

func (n note) write() error {
	data, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return writeFile(noteFile, data, 0o600)
}

// FindInterrupted returns a finding if a restart on this host was neither confirmed nor undone, and its command has ended.
func FindInterrupted(now time.Time) []membership.Finding {
	var n note
	data, _ := textfile.Read(noteFile)
	if json.Unmarshal(data, &n) != nil || !n.IsOpen || remote.IsLocked(now) {
		return nil
	}
	if n.Member != etcdflags.OfHost("/").Owner() { // the member was replaced or restored since
		return nil
	}
	return []membership.Finding{{Severity: membership.Warning, Code: "restart-unfinished",
		Text: "a member restart on this host has not finished", Remedy: "repeat its line first: that completes the change, or undoes it"}}
}
