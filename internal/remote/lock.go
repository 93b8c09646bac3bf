package remote

import (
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

// lockFile is the path of the host's lock. Only root can write to /run, and writing works even if the host's disk is full.
const lockFile = "/run/etcdha-recover.lock"

// A Holder identifies a connection that holds or requests the lock of a host.
type Holder struct {
	Operator string // user, host and process
	Since    time.Time
	Command  string // such as "etcdha recover"
	Login    int    // the number of the connection in its [Session]
}

// String describes the holder for use in messages. h may be the zero value, because the lock file is empty for a moment
// after the lock is taken, and again just before the lock is released.
func (h Holder) String() string {
	if h.Since.IsZero() {
		return "an etcdha that is just starting or ending"
	}
	return fmt.Sprintf("%s, which %s started at %s", h.Command, h.Operator, h.Since.UTC().Format(time.DateTime+" MST"))
}

// IsOf reports whether two connections belong to one process.
func (h Holder) IsOf(other Holder) bool {
	return h.Operator == other.Operator && h.Since.Equal(other.Since)
}

// A LockedError means that another command holds the lock of a host. It also proves that the host is up.
type LockedError struct {
	Host   string
	Holder Holder
}

func (e *LockedError) Error() string {
	return fmt.Sprintf("another etcdha is changing %s: %s", e.Host, e.Holder)
}

// IsLockedOut reports whether err wraps a [*LockedError].
func IsLockedOut(err error) bool {
	_, is := errors.AsType[*LockedError](err)
	return is
}

// Two commands can each lock some of the hosts. To avoid a deadlock, the command that started later gives up first, and the
// earlier command gets all the locks. This scheme is known as wait-die.
const (
	laterLockTimeout   = 3 * killDelay // long enough for a closed connection to release its lock
	earlierLockTimeout = 2 * idleTimeout
	lockRetryInterval  = 100 * time.Millisecond
)

// Lock takes the lock of the host. If another connection does not release the lock in time, Lock returns that holder.
func (c *Conn) Lock(ctx context.Context, self Holder) (other Holder, isLocked bool, err error) {
	var others []Holder
	err = c.call(ctx, "Lock", self, &others)
	if len(others) > 0 {
		return others[0], false, err
	}
	return other, err == nil, err
}

// Lock implements [Conn.Lock].
func (s *server) Lock(self Holder, others *[]Holder) (err error) {
	s.running.Lock()
	defer s.running.Unlock()

	for waited := time.Duration(0); ; waited += lockRetryInterval {
		s.lock, err = filelock.Open(s.lockFile, os.O_CREATE|os.O_RDWR)
		if err == nil {
			go s.refreshLock()
			return errors.Join(s.lock.Truncate(0), json.NewEncoder(s.lock).Encode(self))
		}
		if !errors.Is(err, unix.EWOULDBLOCK) {
			return err
		}

		var holder Holder
		data, _ := textfile.Read(s.lockFile)
		_ = json.Unmarshal(data, &holder) // the holder may not have written the file yet
		isLater := self.Since.After(holder.Since)
		hasTimedOut := (isLater && waited >= laterLockTimeout) || waited >= earlierLockTimeout
		if holder.IsOf(self) || hasTimedOut {
			*others = []Holder{holder}
			return nil
		}

		if err := timer.Sleep(s.ctx, lockRetryInterval); err != nil {
			return err
		}
	}
}

// IsLocked reports whether a connection holds the lock of this host. It does not open the lock file, so it works for any
// user.
func IsLocked(now time.Time) bool {
	info, err := os.Stat(lockFile)
	return err == nil && info.Size() > 0 && now.Sub(info.ModTime()) < idleTimeout
}

// refreshLock updates the modification time of the lock file every second, until the connection ends. [IsLocked] reads that
// time.
func (s *server) refreshLock() {
	for timer.Sleep(s.ctx, time.Second) == nil {
		_ = unix.Utimes(s.lockFile, nil) // ignore the error: the time is only used for a hint to the user
	}
}
