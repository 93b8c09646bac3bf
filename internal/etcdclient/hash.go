package etcdclient

import "time"

// A member applies no writes while it computes HashKV. If the db is cached in memory, the hash takes half a second per GiB
// plus one second per million records.
const (
	hashTimePerGiB    = time.Second / 2
	hashTimePerRecord = time.Microsecond
	maxHashPause      = time.Second
)

// HashPause estimates how long a HashKV request blocks the writes of a member. sizeInUse is the db size in bytes. isShort
// reports whether the pause is short enough for routine checks. Otherwise etcdha requests a hash only if the user asks
// for one, or if a CORRUPT alarm already blocks all writes.
func HashPause(sizeInUse, records int64) (pause time.Duration, isShort bool) {
	pause = time.Duration(float64(sizeInUse)/(1<<30)*float64(hashTimePerGiB)) + time.Duration(records)*hashTimePerRecord
	return pause, pause <= maxHashPause
}
