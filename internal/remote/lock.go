package remote

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/filelock"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/internal/timer"
)

// lockFile is writable only for root, and also on a host whose disk is full.
const lockFile = "/run/etcdha-recover.lock"

// A Holder is a connection that has the lock of a host, or wants it.
type Holder struct {
	Operator string // user, host and process
	Since    time.Time
	Command  string // such as "etcdha recover"; "" in earlier versions
	Login    int    // the number of the connection in its [Session]
}

// String describes a holder for people. A holder is unknown for a moment after it has taken the lock, and before it releases it.
func (h Holder) String() string {
	if h.Since.IsZero() {
		return "an etcdha that is just starting or ending"
	}
	return fmt.Sprintf("%s, which %s started at %s", cmp.Or(h.Command, "etcdha"), h.Operator, h.Since.UTC().Format(time.DateTime+" MST"))
}

// IsOf reports whether two connections belong to one process.
func (h Holder) IsOf(other Holder) bool {
	return h.Operator == other.Operator && h.Since.Equal(other.Since)
}

// A LockedError means that another command has the lock of a host. So that host is certainly not gone.
type LockedError struct {
	Host   string
	Holder Holder
}

func (e *LockedError) Error() string {
	return fmt.Sprintf("another etcdha is changing %s: %s", e.Host, e.Holder)
}

// IsLockedOut reports whether an error has a [*LockedError].
func IsLockedOut(err error) bool {
	_, is := errors.AsType[*LockedError](err)
	return is
}

// Two operators can each lock some hosts. The later one gives up first, so that the earlier one gets all (wait-die).
const (
	laterWaits   = 3 * grace // for a connection that has just ended
	earlierWaits = 2 * silence
	lockPause    = 100 * time.Millisecond
)

// Lock takes the lock of the host. If another connection keeps it, Lock returns its holder.
func (c *Conn) Lock(ctx context.Context, self Holder) (other Holder, isLocked bool, err error) {
	var others []Holder
	if err = c.call(ctx, "Lock", self, &others); len(others) > 0 {
		return others[0], false, err
	}
	return other, err == nil, err
}

// Lock implements [Conn.Lock].
func (s *server) Lock(self Holder, others *[]Holder) (err error) {
	s.running.Lock()
	defer s.running.Unlock()
	for waited := time.Duration(0); ; waited += lockPause {
		if s.lock, err = filelock.Open(s.lockFile, os.O_CREATE|os.O_RDWR); err == nil {
			go s.showLock()
			return errors.Join(s.lock.Truncate(0), json.NewEncoder(s.lock).Encode(self))
		}
		if !errors.Is(err, unix.EWOULDBLOCK) {
			return err
		}
		var holder Holder
		data, _ := textfile.Read(s.lockFile)
		_ = json.Unmarshal(data, &holder) // the holder may not have written it yet
		isLater := self.Since.After(holder.Since)
		if holder.IsOf(self) || isLater && waited >= laterWaits || waited >= earlierWaits {
			*others = []Holder{holder}
			return nil
		}
		if err := timer.Sleep(s.ctx, lockPause); err != nil {
			return err
		}
	}
}

// IsLocked reports whether a connection has the lock of this host. It does not open the file, so any user can ask.
func IsLocked(now time.Time) bool {
	info, err := os.Stat(lockFile)
	return err == nil && info.Size() > 0 && now.Sub(info.ModTime()) < silence
}

// showLock renews the time of the lock file for [IsLocked], until the connection ends.
func (s *server) showLock() {
	for timer.Sleep(s.ctx, time.Second) == nil {
		_ = unix.Utimes(s.lockFile, nil) // it only changes a hint
	}
}
