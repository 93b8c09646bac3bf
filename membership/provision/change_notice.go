package provision

import (
	"context"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// A Notice tells a host about a restart as a whole. The host stores it as an [unfinished.RestartNotice].
type Notice struct {
	Change Change
	Since  time.Time
	Stops  string

	IsDue bool            // the restart has yet to change this host
	Ways  unfinished.Ways // those of another host; a host that the restart does not change takes over GiveUp
}

// Posted is the state of a host that has stored a [Notice].
type Posted struct {
	Ways      unfinished.Ways // the commands that continue and revert the restart, according to this host
	IsChanged bool            // the restart has begun to change this host, and has not undone that
	IsOpen    bool            // the change on this host was neither confirmed nor undone
}

// postNotice stores a notice. It keeps the rest of the host's record, which may hold the only copy of old files.
func (*Local) postNotice(_ context.Context, request Notice) (Posted, error) {
	c := request.Change
	own := c.readRecord()
	isChanged := own.IsOpen || own.Change != "" && !request.IsDue
	resume := c.Advice()

	// Prefer a command that was recorded earlier, because the restart may since have overwritten the old values.
	var giveUp advice.Hint
	switch old := own.Notice; {
	case old != nil && old.Member == c.Member && old.Continue == resume.Text:
		giveUp = old.ToGiveUp()
	case isChanged:
		giveUp = own.ToGiveUp()
	case request.IsDue:
		giveUp = c.revertCommand(etcdflags.OfHost("/").Program())
	default:
		giveUp = request.Ways.ToGiveUp()
	}
	ways := unfinished.NewWays(resume, giveUp)

	n := storedRecord()
	n.Notice = &unfinished.RestartNotice{Member: c.Member, Since: request.Since, Stops: request.Stops, Ways: ways}
	return Posted{Ways: ways, IsChanged: isChanged, IsOpen: own.IsOpen}, n.write()
}

// removeNotice deletes the notice, and keeps the rest of the host's record.
func (*Local) removeNotice(context.Context, None) (None, error) {
	n := storedRecord()
	n.Notice = nil
	return None{}, n.writeOrDelete()
}
