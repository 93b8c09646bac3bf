package snapshot_test

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/etcdha/etcdha/snapshot"
)

// A program that leaves out what the commands always set gets a usage error, and no backup that cannot be found.
func TestIncompleteOptionsAreRefused(t *testing.T) {
	for _, config := range []snapshot.EtcdConfig{config(), {Endpoints: []string{deadURL(t)}}} {
		if _, err := snapshot.Connect(t.Context(), config, slog.Default()); !errors.Is(err, snapshot.ErrUsage) {
			t.Errorf("%+v: %v", config, err)
		}
	}
	store := newMemory()
	for _, c := range []*snapshot.Catalog{{Store: store}, {Store: store, Cluster: "a/b"}, {Cluster: "default"}} {
		if _, err := snapshot.Save(t.Context(), snapshot.SaveOptions{Catalogs: []*snapshot.Catalog{c}}); !errors.Is(err, snapshot.ErrUsage) {
			t.Errorf("cluster %q: %v", c.Cluster, err)
		}
	}
}
