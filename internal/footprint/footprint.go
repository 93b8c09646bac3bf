// Package footprint estimates how much memory etcdha needs to process a db. Generated Kubernetes manifests request the
// estimated amount. A rehearsal is refused if the estimate exceeds the process's memory limit or the available memory.
//
// The estimates cover only anonymous memory, because the kernel can drop cached file pages.
package footprint

import (
	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/etcdha/etcdha/internal/fail"
)

const (
	// runMiB is the base memory of a job that uploads to S3; the benchmark measured 108 MiB. runMiBPerGiB is the extra
	// memory for each GiB of db. A job needs 24 bytes per key, and one GiB holds at most a million keys, unless the keys
	// are small.
	runMiB, runMiBPerGiB = 128, 32

	// The process that runs a rehearsal needs less memory than a job, because it uploads nothing.
	rehearsalBase = 64 << 20 // bytes
	rehearsalKey  = 24       // bytes for each live key

	// The next constants estimate the memory of each etcd member that a rehearsal starts. A member holds an index of all
	// keys and a map of all pages in memory. etcdha also sets the estimate as the member's Go memory limit. Without that
	// limit, a member used 565 MiB for a million keys in a 1.5 GiB db, and 431 MiB for a million small keys.
	memberBase    = 64 << 20 // bytes
	memberDBShare = 16       // a member needs 1/16 of the db size
	memberKey     = 320      // bytes for each live key
	usualKeyShare = 8        // if the key count is unknown, assume 1/8 of the db size as memory for keys (one key per 2.5 KiB)

	// APIServer is the memory in bytes for the kube-apiserver that a rehearsal starts. That apiserver caches no objects.
	// Version 1.36 used 300 MiB.
	APIServer = 400 << 20
)

// Run returns the memory in MiB that a job needs. The argument is the db size in GiB.
func Run(gibibytes int64) int64 { return runMiB + runMiBPerGiB*gibibytes }

// Rehearsal returns the memory in MiB that a rehearsal needs, given the db size in GiB and the number of members.
func Rehearsal(gibibytes int64, members int) int64 {
	return Run(gibibytes) + int64(members)*Member(gibibytes<<30, 0)>>20
}

// Member returns the memory in bytes that one member of a rehearsal needs. The db size is in bytes. If the number of live
// keys is 0, Member estimates the number from the db size.
func Member(dbSize, keys int64) int64 {
	index := keys * memberKey
	if keys == 0 {
		index = dbSize / usualKeyShare
	}
	return memberBase + dbSize/memberDBShare + index
}

// GiB converts bytes to GiB, rounding up.
func GiB(bytes int64) int64 { return (bytes + 1<<30 - 1) >> 30 }

// CheckRehearsal returns a [fail.ErrUnsafe] if a rehearsal needs more memory than this process may use. The limit is the
// cgroup's memory limit, or else the host's total memory. Above the limit, the kernel would kill the container, the
// service, or the host's own etcd.
//
// The db size and the key count are passed to [Member]. The last argument is the memory in bytes for additional processes,
// such as a kube-apiserver.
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

// check implements [CheckRehearsal] for a memory limit in MiB.
func check(limit, dbSize, keys int64, members int, others int64) error {
	need := rehearsalMiB(dbSize, keys, members, others)
	if need <= limit {
		return nil
	}

	// For the hint, find the smallest --db-size value with which the generated Kubernetes manifests request enough
	// memory.
	gibibytes := GiB(dbSize)
	for Rehearsal(gibibytes, members) < need {
		gibibytes++
	}
	return fail.WithHint(fail.Unsafef("not enough memory for a rehearsal: it needs about %d MiB, but etcdha is limited to %d MiB",
		need, limit),
		"rehearse with fewer members, or on a host with more memory; in Kubernetes, generate the manifests with --db-size %dGi", gibibytes)
}
