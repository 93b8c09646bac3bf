package provision

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/unfinished"
)

var recordFile = unfinished.RestartFile // tests override this path

// A changeRecord tracks a [Change] on its host. It is written before the first edit, and deleted when the whole command ends.
type changeRecord struct {
	unfinished.Restart
	Change     string            // see [Change.id]
	Old, New   map[string][]byte // file contents by path; nil in Old if the file did not exist
	Program    string            // the binary that was replaced, or ""
	Version    string            // the etcd version before the change
	Etcd       int               // the pid of etcd before the change
	Apiserver  string            // identifies the kube-apiserver process that ran before the change
	NeedsReady bool              // the apiserver must become ready after the change
}

// recordTTL is how long the record of a finished restart stays valid. If the user repeats the command within this time,
// the host is not restarted again. After this time, the same command counts as a new request.
const recordTTL = time.Hour

// id identifies the change. A repeated command yields the same id.
func (c Change) id() string {
	sum := ""
	if c.Upgrades {
		sum, _ = sumOf(localEtcd().StagedProgram())
	}
	return fmt.Sprint(c.Settings, len(c.Certificates) > 0, sum)
}

// readRecord returns the record of this change that is stored on the host, or only the notice if there is none. It ignores a
// stored record that belongs to another member. It also ignores the record of a different change, unless that change was
// interrupted and has left etcd down.
func (c Change) readRecord() changeRecord {
	n := storedRecord()
	if n.Member != c.Member {
		return n.onlyNotice()
	}

	if isDown := n.IsOpen && c.process() == 0; n.Change != c.id() && !isDown {
		return n.onlyNotice()
	}
	return n
}

// storedRecord returns the host's record, whichever change it belongs to. It returns a zero record if the file is missing or invalid.
func storedRecord() (n changeRecord) {
	data, _ := textfile.Read(recordFile) // the file is usually missing
	if json.Unmarshal(data, &n) != nil {
		return changeRecord{}
	}
	return n
}

// onlyNotice returns a record that has the notice of n, and no change.
func (n changeRecord) onlyNotice() changeRecord {
	return changeRecord{Restart: unfinished.Restart{Notice: n.Notice}}
}

// writeOrDelete stores the record, or deletes the file if the record has neither a change nor a notice.
func (n changeRecord) writeOrDelete() error {
	if n.Change == "" && n.Notice == nil {
		return os.RemoveAll(recordFile)
	}
	return n.write()
}

func (n changeRecord) write() error {
	data, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return writeFile(recordFile, data, 0o600)
}

// revertCommand returns the command that reverts the change and where to run it, or an empty hint if nothing needs reverting.
// Call it before the first edit. oldBinary is the path at which this host will have the old etcd when the user runs the command.
func (c Change) revertCommand(oldBinary string) advice.Hint {
	setup := etcdflags.OfHost("/")
	hostname, _ := os.Hostname()
	revert := Resumption{RunOn: c.RunOn, Line: c.Line}
	if c.IsUneven {
		revert = Resumption{RunOn: hostname, Line: advice.Command("etcdha member restart")}
	}

	switch {
	case c.Image != "":
		revert.Flags = " --etcd " + text.Quote(setup.Image)
	case c.Upgrades:
		revert.RunOn = hostname // only this host is known to have the old binary
		revert.Flags = " --etcd " + text.Quote(oldBinary)
	case len(c.Settings) == 0:
		return advice.Hint{}
	default:
		for _, name := range slices.Sorted(maps.Keys(c.Settings)) {
			revert.Flags += " --set " + text.Quote(name+"="+setup.Value(name))
		}
	}
	return revert.Advice()
}
