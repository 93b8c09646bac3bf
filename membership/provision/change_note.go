package provision

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/unfinished"
)

var noteFile = unfinished.RestartFile // tests change it

// A note records a change from before its first edit until the whole command has ended.
type note struct {
	unfinished.Restart
	Change     string            // see [Change.id]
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

// takingBack returns the line that takes a change back, or "" if it need not be. It is called before the first edit.
func (c Change) takingBack() string {
	setup := etcdflags.OfHost("/")
	hostname, _ := os.Hostname()
	if c.IsUneven {
		c.Line = "run on " + hostname + ": etcdha member restart"
	}
	switch {
	case c.Image != "":
		return c.Line + " --etcd " + text.Quote(setup.Image)
	case c.Upgrades:
		_, line, _ := strings.Cut(c.Line, ": ") // only this host is known to have the file
		return "run on " + hostname + ": " + line + " --etcd " + text.Quote(oldProgram(setup.Program()))
	case len(c.Settings) == 0:
		return ""
	}
	line := c.Line
	for _, name := range slices.Sorted(maps.Keys(c.Settings)) {
		line += " --set " + text.Quote(name+"="+setup.Value(name))
	}
	return line
}
