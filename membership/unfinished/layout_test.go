package unfinished

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/membership"
)

// Package membership reads the record without the types of this package.
func TestRecordShowsTheLayoutOfANodeWithoutAPod(t *testing.T) {
	config := etcdtest.Cluster(t, throwaway.Options{Members: 1}).Config()
	client := membership.Connect(config, time.Now)
	defer client.Close()
	keys, err := config.Dial(config.Endpoints[0])
	expect.NoError(t, err)
	defer keys.Close()

	observe := func() *membership.Observation {
		seen, err := membership.Observe(t.Context(), client, membership.ObserveOptions{Endpoints: config.Endpoints, Now: time.Now})
		expect.NoError(t, err)
		return seen
	}
	seen := observe()

	for _, c := range []struct {
		cluster uint64
		isNode  bool
		want    advice.Layout
	}{{seen.ClusterID, true, advice.Nodes}, {seen.ClusterID, false, advice.Hosts}, {seen.ClusterID + 1, true, advice.Hosts}} {
		arrival := Place{Name: seen.Listed()[0].Name, IsNode: c.isNode}
		record, err := json.Marshal(Change[Place, Place]{ClusterID: c.cluster, Arrivals: []Place{arrival}})
		expect.NoError(t, err)
		_, err = keys.Put(t.Context(), membership.RolloutKey, string(record))
		expect.NoError(t, err)

		if got := observe().Layout(); got != c.want {
			t.Errorf("with %s, the advice is: %s", record, got.RemoveLost(advice.AnyMember))
		}
	}
}
