package config

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/snapshot/changelog"
)

// capture returns the key for the stores that get every change: true for all stores of the cluster, or a list of some. It is
// read after the key stores.
func (c *Cluster) capture() key {
	const name = "capture"
	const what, fix = "must be true, false or a list of stores", "write capture: true for all stores of the cluster, or capture: [s3] for some"
	all := single(name, aBoolean, &c.Capture, func(r *reader, v value) {
		switch {
		case strings.EqualFold(v.text, "true"):
			c.Capture = c.storeNames()
		case !strings.EqualFold(v.text, "false") && !v.unknown():
			r.wrong(v, what, fix)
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
	k := duration("captureInterval", &c.CaptureInterval)
	read := k.read
	k.read = func(r *reader, from section) bool {
		given := read(r, from)
		if err := changelog.CheckInterval(c.CaptureInterval); err != nil && c.CaptureInterval != 0 {
			r.wrong(r.at(&c.CaptureInterval), err.Error(), "write captureInterval: 10s, or leave it out")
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

// capturedStores returns those stores of a cluster that are wanted. A log needs the backups beside it.
func (r *reader) capturedStores(c *Cluster, from section, wanted []value) []string {
	var own []value // as they are written: a store with an error of its own is not in c.Stores
	if e, ok := from.entry("stores"); ok {
		own = r.list(e)
	}
	for _, v := range wanted {
		if v.checkable() && !slices.ContainsFunc(own, func(store value) bool { return store.text == v.text || store.unknown() }) {
			r.wrong(v, strconv.Quote(v.raw)+" is not a store of the cluster",
				"add it to the cluster's stores, or choose from: "+strings.Join(c.storeNames(), ", "))
		}
	}
	return slices.DeleteFunc(c.storeNames(), func(name string) bool {
		return !slices.ContainsFunc(wanted, func(v value) bool { return v.text == name })
	})
}
