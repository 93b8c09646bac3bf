package option

import (
	"context"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/snapshot"
)

// LiveDB is the db of an up-to-date member of the running cluster. The caller closes it.
type LiveDB struct {
	Member *snapshot.Member

	cluster  *snapshot.Cluster
	spoolDir string
}

// Connect chooses the member from which the command reads the running cluster.
func (o *DB) Connect(ctx context.Context, c *cmdline.Call) (*LiveDB, error) {
	config, err := o.Source.Etcd.Config(ctx, c)
	if err != nil {
		return nil, err
	}
	return connectLive(ctx, c, config, o.spoolDir)
}

func connectLive(ctx context.Context, c *cmdline.Call, config snapshot.EtcdConfig, spoolDir string) (*LiveDB, error) {
	cluster, err := snapshot.Connect(ctx, config, c.Log)
	if err != nil {
		return nil, err
	}

	member, err := ChooseMember(ctx, cluster, &snapshot.Host{From: snapshot.FromAuto}, false)
	if err != nil {
		cluster.Close()
		return nil, err
	}
	return &LiveDB{Member: member, cluster: cluster, spoolDir: spoolDir}, nil
}

// Close closes the connections. A snapshot that was taken stays open.
func (l *LiveDB) Close() { l.cluster.Close() }

// Take takes a snapshot into a temporary file.
func (l *LiveDB) Take(ctx context.Context, c *cmdline.Call) (*OpenDB, error) {
	db, err := snapshot.SaveTemporary(ctx, snapshot.SaveOptions{
		Member: l.Member, SpoolDir: l.spoolDir, LiveHash: snapshot.LiveOff,
		Now: cmdline.Now, Random: cmdline.Random, Log: c.Log, Version: c.Version, Progress: c.Progress("snapshot"),
	})
	if err != nil {
		return nil, err
	}
	return &OpenDB{Verification: db.Verification, Name: "a snapshot of now", Close: db.Close}, nil
}

// Take takes a snapshot of the running cluster into a temporary file.
func (o *DB) Take(ctx context.Context, c *cmdline.Call) (*OpenDB, error) {
	config, err := o.Source.Etcd.Config(ctx, c)
	if err != nil {
		return nil, err
	}
	return TakeSnapshot(ctx, c, config, o.spoolDir)
}

// TakeSnapshot takes a snapshot of the cluster at config into a temporary file in spoolDir, which needs room for one db.
func TakeSnapshot(ctx context.Context, c *cmdline.Call, config snapshot.EtcdConfig, spoolDir string) (*OpenDB, error) {
	live, err := connectLive(ctx, c, config, spoolDir)
	if err != nil {
		return nil, err
	}
	defer live.Close()

	return live.Take(ctx, c)
}
