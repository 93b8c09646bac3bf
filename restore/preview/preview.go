// Package preview predicts the effect of a restore on Kubernetes: which objects will come back, which current objects
// will be gone, and what may keep the restored cluster from working.
//
// Objects are identified by their keys, so a preview also works if values are encrypted at rest. Webhooks, Services and
// volumes must be decoded, and are skipped if they are encrypted.
package preview

import (
	"bytes"
	"cmp"
	"context"
	"hash/maphash"
	"slices"

	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// Preview describes the predicted effect of a restore.
type Preview struct {
	// Back counts the objects that the restore brings back. Gone counts the objects that exist only in the present
	// cluster, and is nil if that cluster is unknown. The map keys have a type and a namespace, but no name.
	Back, Gone map[objects.ID]int

	// Missing counts the restored objects that the present cluster lacks. Changed counts the restored objects that have
	// a different value in the present cluster. Both are nil if the present cluster is unknown.
	Missing, Changed map[objects.ID]int

	Nodes    []string  // restored nodes that do not exist in the present cluster
	Blockers []Blocker // webhooks and APIs that may block changes to other objects
	Volumes  []Volume  // volumes whose claim has changed since the snapshot
}

// New previews the restore of the given snapshot. currentDB is a second snapshot, which shows the cluster as it is now. It
// may be nil. prefix is kube-apiserver's --etcd-prefix. The remaining arguments are the keys that the restore omits.
//
// New needs 16 bytes of memory for each key, and more for nodes, Pods and volumes.
func New(ctx context.Context, prefix string, snapshot, currentDB *dbfile.File, without ...[]byte) (*Preview, error) {
	back, err := read(ctx, prefix, snapshot, nil, without...)
	if err != nil {
		return nil, err
	}

	p := &Preview{Back: back.counts}
	if currentDB == nil {
		p.Blockers = back.blocking(nil)
		return p, nil
	}

	now, err := read(ctx, prefix, currentDB, back)
	if err != nil {
		return nil, err
	}

	p.Gone = now.counts
	p.Changed = now.changed
	p.Missing = make(map[objects.ID]int)
	for id, n := range back.counts {
		if missing := n - now.shared[id]; missing > 0 {
			p.Missing[id] = missing
		}
	}

	p.Blockers = back.blocking(now.pods)
	p.Volumes = claimedTwice(back.volumes, now.volumes)

	for node := range back.nodes {
		if !now.nodes[node] {
			p.Nodes = append(p.Nodes, node)
		}
	}
	slices.Sort(p.Nodes)

	return p, nil
}

// contents summarizes the Kubernetes objects in a db.
type contents struct {
	seed    maphash.Seed
	keys    []recordHash // sorted by the hash of the key
	counts  map[objects.ID]int
	nodes   map[string]bool
	pods    map[objectName]bool
	volumes map[string]Volume

	// shared counts the objects that are in both the snapshot and the present cluster. changed counts the shared
	// objects whose values differ.
	shared, changed map[objects.ID]int

	webhooks    []Blocker                   // all possible blockers, including conversion webhooks and aggregated APIs
	servicePods map[objectName][]objectName // the Pods that back each Service
}

// recordHash holds the hashes of a record's key and value.
type recordHash struct{ key, value uint64 }

func byKey(a, b recordHash) int { return cmp.Compare(a.key, b.key) }

// objectName identifies a Kubernetes object.
type objectName struct{ namespace, name string }

// read summarizes the Kubernetes objects in db. It skips omittedKeys. If baseline is not nil, the counts field of the result
// counts only the objects that are in db but not in baseline.
func read(ctx context.Context, prefix string, db *dbfile.File, baseline *contents, omittedKeys ...[]byte) (*contents, error) {
	c := &contents{
		seed: maphash.MakeSeed(), counts: make(map[objects.ID]int), nodes: make(map[string]bool),
		pods: make(map[objectName]bool), volumes: make(map[string]Volume), servicePods: make(map[objectName][]objectName),
		shared: make(map[objects.ID]int), changed: make(map[objects.ID]int),
	}

	err := db.ForEachLive(ctx, func(r dbfile.Record) error {
		id, ok := objects.ParseKey(prefix, r.Key)
		if !ok || slices.ContainsFunc(omittedKeys, func(key []byte) bool { return bytes.Equal(key, r.Key) }) {
			return nil
		}
		c.count(objects.ID{Type: id.Type, Namespace: id.Namespace}, r, baseline)
		c.add(id, r.Value)
		return nil
	})

	slices.SortFunc(c.keys, byKey)
	return c, err
}

func (c *contents) hash(r dbfile.Record) recordHash {
	return recordHash{maphash.Bytes(c.seed, r.Key), maphash.Bytes(c.seed, r.Value)}
}

// count adds a record to the counters of its group. If baseline is not nil, it classifies the record as new, shared or changed.
func (c *contents) count(group objects.ID, r dbfile.Record, baseline *contents) {
	if baseline == nil {
		c.keys = append(c.keys, c.hash(r))
		c.counts[group]++
		return
	}

	own := baseline.hash(r)
	i, found := slices.BinarySearchFunc(baseline.keys, own, byKey)
	if !found {
		c.counts[group]++
		return
	}

	c.shared[group]++
	if baseline.keys[i] != own {
		c.changed[group]++
	}
}

// add records the details of an object that other objects depend on, such as a node or a volume.
func (c *contents) add(id objects.ID, value []byte) {
	switch id.Type {
	case objects.Type{Resource: "nodes"}:
		c.nodes[id.Name] = true
	case objects.Type{Resource: "pods"}:
		c.pods[objectName{id.Namespace, id.Name}] = true
	case objects.Type{Resource: "persistentvolumes"}:
		c.addVolume(value)
	case objects.Type{Group: "discovery.k8s.io", Resource: "endpointslices"}:
		c.addEndpointSlice(id.Namespace, value)
	default:
		c.addBlocker(id, value)
	}
}
