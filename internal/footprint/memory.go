package footprint

import (
	"errors"

	"github.com/prometheus/procfs"

	"github.com/etcdha/etcdha/internal/fail"
)

// ErrMemoryInUse means that other processes use the memory that a rehearsal needs.
var ErrMemoryInUse = errors.New("the memory is in use")

// kubeletMiB is the default of kubelet's eviction threshold memory.available, in MiB.
const kubeletMiB = 100

// CheckAvailable is like [CheckRehearsal], but compares with the memory that is currently available on this host. Its
// error also matches [ErrMemoryInUse].
func CheckAvailable(dbSize, keys int64, members int, others int64) error {
	available, isKnown := availableMiB()
	need := rehearsalMiB(dbSize, keys, members, others)
	if !isKnown || need+kubeletMiB <= available {
		return nil
	}

	err := fail.Unsafef("not enough memory for a rehearsal: it needs about %d MiB, %d MiB are available, and %d MiB must stay free",
		need, available, kubeletMiB)
	return fail.WithHint(fail.As(ErrMemoryInUse, err), "rehearse with fewer members, or on a host with more free memory")
}

func availableMiB() (_ int64, isKnown bool) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, false
	}
	info, err := proc.Meminfo()
	if err != nil || info.MemAvailable == nil {
		return 0, false
	}
	return int64(*info.MemAvailable >> 10), true
}
