// Package footprint estimates how much memory work on a db needs. Manifests request that much, and a rehearsal
// that would exceed the limit of the process or the available memory is refused.
//
// Only anonymous memory is estimated: the kernel drops pages of files first.
package footprint

import (
	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/etcdha/etcdha/internal/fail"
)

const (
	// A run needs 128 MiB with an upload to S3 (108 in the benchmark), and 24 bytes a key.
	// A GiB has a million keys at most, unless they are small.
	runMiB, runMiBPerGiB = 128, 32

	// The process that runs a rehearsal uploads nothing.
	rehearsalBase = 64 << 20 // bytes
	rehearsalKey  = 24       // bytes for each live key

	// A member of a rehearsal is an etcd with an index of all keys and a map of all pages. The Go runtime keeps to this
	// amount. Without a limit, a member took 565 MiB for a million keys in 1.5 GiB, and 431 MiB for a million small keys.
	memberBase    = 64 << 20 // bytes
	memberDBShare = 16       // a byte for so many bytes of db
	memberKey     = 320      // bytes for each live key
	usualKeyShare = 8        // as memberDBShare, for the keys if their number is not known: one for 2.5 KiB of db

	// APIServer is the memory in bytes of a kube-apiserver that a rehearsal starts. It keeps no objects. Version 1.36 took
	// 300 MiB.
	APIServer = 400 << 20
)

// Run returns the memory of a job in MiB, for a db of that size in GiB.
func Run(gibibytes int64) int64 { return runMiB + runMiBPerGiB*gibibytes }

// Rehearsal returns the memory of a rehearsal with that many members in MiB, for a db of that size in GiB.
func Rehearsal(gibibytes int64, members int) int64 {
	return Run(gibibytes) + int64(members)*Member(gibibytes<<30, 0)>>20
}

// Member returns the memory in bytes of a member that a rehearsal starts. If the number of live keys is 0, it is
// estimated from the size of the db in bytes.
func Member(dbSize, keys int64) int64 {
	index := keys * memberKey
	if keys == 0 {
		index = dbSize / usualKeyShare
	}
	return memberBase + dbSize/memberDBShare + index
}

// GiB is a size in bytes, rounded up.
func GiB(bytes int64) int64 { return (bytes + 1<<30 - 1) >> 30 }

// CheckRehearsal returns a [fail.ErrUnsafe] if a rehearsal needs more memory than the limit of this process, or than
// the host has if there is no limit. The kernel would otherwise kill the container, the service, or the etcd of this host.
// See [Member] for the number of keys. others are the bytes for processes beside the members.
func CheckRehearsal(dbSize, keys int64, members int, others int64) error {
	limit, err := memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)()
	if err != nil {
		return nil //nolint:nilerr // the limit is unknown
	}
	return check(int64(limit>>20), dbSize, keys, members, others)
}

func rehearsalMiB(dbSize, keys int64, members int, others int64) int64 {
	return (rehearsalBase + rehearsalKey*keys + int64(members)*Member(dbSize, keys) + others) >> 20
}

// check takes the limit in MiB.
func check(limit, dbSize, keys int64, members int, others int64) error {
	need := rehearsalMiB(dbSize, keys, members, others)
	if need <= limit {
		return nil
	}
	gibibytes := GiB(dbSize)
	for Rehearsal(gibibytes, members) < need {
		gibibytes++
	}
	return fail.WithHint(fail.Unsafef("not enough memory for a rehearsal: it needs about %d MiB, but etcdha is limited to %d MiB",
		need, limit),
		"rehearse with fewer members, or on a host with more memory; in Kubernetes, generate the manifests with --db-size %dGi", gibibytes)
}
