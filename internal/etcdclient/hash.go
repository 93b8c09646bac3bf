package etcdclient

import "time"

// A member applies no writes while it computes HashKV. If its db is in memory, that takes half a second a GiB, and a second
// for a million records.
const (
	hashTimePerGiB    = time.Second / 2
	hashTimePerRecord = time.Microsecond
	maxHashPause      = time.Second
)

// HashPause estimates how long a HashKV stops the writes of a member whose db has so many bytes in use. Unless the pause is short,
// etcdha asks only at the user's request, or while a CORRUPT alarm stops all writes anyway.
func HashPause(sizeInUse, records int64) (pause time.Duration, isShort bool) {
	pause = time.Duration(float64(sizeInUse)/(1<<30)*float64(hashTimePerGiB)) + time.Duration(records)*hashTimePerRecord
	return pause, pause <= maxHashPause
}
