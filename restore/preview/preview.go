// Package preview says what the restore of a snapshot means for Kubernetes, before it is made: which objects come back,
// which ones of the present cluster will be gone, and what can keep the restored cluster from working.
//
// Objects are told apart by their keys, so that this also works if values are encrypted at rest. Webhooks, Services and
// volumes have to be read, and are skipped if they are encrypted.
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

// Preview is what a restore does.
type Preview struct {
	// Back are the objects that come back, and Gone those of the present cluster that the snapshot does not have, by type
	// and namespace: the ids have no name. Gone is nil if the present cluster is not known.
	Back, Gone map[objects.ID]int
	// Missing and Changed are the objects in Back that the present cluster lacks, or has with another value. They are nil if Gone is.
	Missing, Changed map[objects.ID]int

	Nodes    []string  // that come back and do not exist in the present cluster
	Blockers []Blocker // that can keep others from being changed
	Volumes  []Volume  // that have one claim in the snapshot and another one in the present cluster
}

// New reads a snapshot, and one of the present cluster, which may be nil. prefix is kube-apiserver's --etcd-prefix, and without
// has the keys that the restore leaves out. It remembers 16 bytes for each key, and more for nodes, Pods and volumes.
func New(ctx context.Context, prefix string, snapshot, present *dbfile.File, without ...[]byte) (*Preview, error) {
	back, err := read(ctx, prefix, snapshot, nil, without...)
	if err != nil {
		return nil, err
	}
	p := &Preview{Back: back.counts}
	if present == nil {
		p.Blockers = back.blocking(nil)
		return p, nil
	}
	now, err := read(ctx, prefix, present, back)
	if err != nil {
		return nil, err
	}
	p.Gone, p.Changed, p.Missing = now.counts, now.changed, make(map[objects.ID]int)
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

// contents is what a db has.
type contents struct {
	seed    maphash.Seed
	keys    []hashed // sorted by key
	counts  map[objects.ID]int
	nodes   map[string]bool
	pods    map[name]bool // all of them
	volumes map[string]Volume

	shared, changed map[objects.ID]int // objects that the other db has too, and has with another value

	webhooks []Blocker       // and others like them
	behind   map[name][]name // Pods of each Service
}

// hashed has the hashes of a record.
type hashed struct{ key, value uint64 }

func byKey(a, b hashed) int { return cmp.Compare(a.key, b.key) }

// name is that of an object in a namespace.
type name struct{ namespace, name string }

// read reads a db, except the keys in without. It counts only the objects that before does not have, if that is not nil.
func read(ctx context.Context, prefix string, db *dbfile.File, before *contents, without ...[]byte) (*contents, error) {
	c := &contents{
		seed: maphash.MakeSeed(), counts: make(map[objects.ID]int), nodes: make(map[string]bool),
		pods: make(map[name]bool), volumes: make(map[string]Volume), behind: make(map[name][]name),
		shared: make(map[objects.ID]int), changed: make(map[objects.ID]int),
	}
	err := db.ForEachLive(ctx, func(r dbfile.Record) error {
		id, ok := objects.ParseKey(prefix, r.Key)
		if !ok || slices.ContainsFunc(without, func(key []byte) bool { return bytes.Equal(key, r.Key) }) {
			return nil
		}
		c.count(objects.ID{Type: id.Type, Namespace: id.Namespace}, r, before)
		c.add(id, r.Value)
		return nil
	})
	slices.SortFunc(c.keys, byKey)
	return c, err
}

func (c *contents) hash(r dbfile.Record) hashed {
	return hashed{maphash.Bytes(c.seed, r.Key), maphash.Bytes(c.seed, r.Value)}
}

// count adds a record to the numbers of its group. before may be nil.
func (c *contents) count(group objects.ID, r dbfile.Record, before *contents) {
	if before == nil {
		c.keys = append(c.keys, c.hash(r))
		c.counts[group]++
		return
	}
	own := before.hash(r)
	i, found := slices.BinarySearchFunc(before.keys, own, byKey)
	if !found {
		c.counts[group]++
		return
	}
	c.shared[group]++
	if before.keys[i] != own {
		c.changed[group]++
	}
}

// add remembers an object if others depend on it.
func (c *contents) add(id objects.ID, value []byte) {
	switch id.Type {
	case objects.Type{Resource: "nodes"}:
		c.nodes[id.Name] = true
	case objects.Type{Resource: "pods"}:
		c.pods[name{id.Namespace, id.Name}] = true
	case objects.Type{Resource: "persistentvolumes"}:
		c.addVolume(value)
	case objects.Type{Group: "discovery.k8s.io", Resource: "endpointslices"}:
		c.addSlice(id.Namespace, value)
	default:
		c.addBlocker(id, value)
	}
}
