package config

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/snapshot/changelog"
)

// capture defines the "capture" key, which selects the stores that receive the change log. The value is a list of store
// names, or true for all stores of the cluster. The "stores" key must be read first.
func (c *Cluster) capture() key {
	const name = "capture"
	const what, fix = "must be true, false or a list of stores", "write capture: true for all stores of the cluster, or capture: [s3] for some"

	all := single(name, aBoolean, &c.Capture, func(r *reader, v value) {
		switch {
		case strings.EqualFold(v.text, "true"):
			c.Capture = c.storeNames()
		case !strings.EqualFold(v.text, "false") && !v.unknown():
			r.reject(v, what, fix)
		}
	})

	return key{name: name, kind: aBooleanOrList, read: func(r *reader, from section) bool {
		e, ok := from.entry(name)
		switch {
		case !ok:
			return false
		case resolved(e.node).Kind == yaml.MappingNode, resolved(e.node).Tag == "!!null":
			r.fail(e.line, e.path+": "+what, fix)
			return true
		case resolved(e.node).Kind != yaml.SequenceNode:
			return all.read(r, from)
		}

		c.Capture = r.capturedStores(c, from, r.list(e))
		return true
	}}
}

func (c *Cluster) captureInterval() key {
	k := durationKey("captureInterval", &c.CaptureInterval)

	read := k.read
	k.read = func(r *reader, from section) bool {
		given := read(r, from)
		if err := changelog.CheckInterval(c.CaptureInterval); err != nil && c.CaptureInterval != 0 {
			r.reject(r.valueOf(&c.CaptureInterval), err.Error(), "write captureInterval: 10s, or leave it out")
		}
		return given
	}

	return k
}

func (c *Cluster) storeNames() (names []string) {
	for _, s := range c.Stores {
		names = append(names, s.Name)
	}
	return names
}

// capturedStores returns the names of the cluster's stores that are listed in wanted. Any other name in wanted is an
// error, because a change log must be in the same store as the backups.
func (r *reader) capturedStores(c *Cluster, from section, wanted []value) []string {
	// Take the store names from the YAML, because c.Stores omits the entries that have errors.
	var own []value
	if e, ok := from.entry("stores"); ok {
		own = r.list(e)
	}

	for _, v := range wanted {
		if v.checkable() && !slices.ContainsFunc(own, func(store value) bool { return store.text == v.text || store.unknown() }) {
			r.reject(v, strconv.Quote(v.raw)+" is not a store of the cluster",
				"add it to the cluster's stores, or choose from: "+strings.Join(c.storeNames(), ", "))
		}
	}

	isUnwanted := func(name string) bool {
		return !slices.ContainsFunc(wanted, func(v value) bool { return v.text == name })
	}
	return slices.DeleteFunc(c.storeNames(), isUnwanted)
}
