package recovery

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"

	"github.com/etcdha/etcdha/internal/datadir"
	"github.com/etcdha/etcdha/internal/etcdflags"
	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/runbook"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// observeEtcd returns how this host runs etcd, which data it has, and whether it serves.
func observeEtcd(ctx context.Context, setup *etcdflags.Setup) Etcd {
	value := func(name string) string { value, _ := etcdflags.Value(setup.Flags, name); return value }
	e := Etcd{
		Name: value("name"), PeerURLs: etcdflags.Values(setup.Flags, "initial-advertise-peer-urls"), ClientURLs: etcdflags.Values(setup.Flags, "advertise-client-urls"),
		DataDir: cmp.Or(host.PathOnHost(setup, value("data-dir")), datadir.Default), WALDir: host.PathOnHost(setup, value("wal-dir")),
	}
	if setup.Path != "" { // as etcd has them by default
		e.Name = cmp.Or(e.Name, host.DefaultName)
		e.PeerURLs, e.ClientURLs = orDefault(e.PeerURLs, host.DefaultPeerURL), orDefault(e.ClientURLs, "http://localhost:2379")
	}
	switch {
	case setup.Path == "":
	case setup.Image != "":
		e.Service, e.Enabled = membership.RenderStaticPod, setup.Path == etcdflags.Manifest // kubelet may be stopped, but not for ever
	default:
		e.Service, e.Enabled = membership.RenderSystemd, !host.IsStopped(ctx, "etcd") || host.IsEnabled(ctx, "etcd")
	}
	walDir := ""
	if _, err := os.Stat(e.WALDir); err == nil {
		walDir = e.WALDir
	}
	used := datadir.InUse(datadir.In(e.DataDir).DB)
	e.Aside = used && setup.Image != "" && !e.Enabled
	e.Enabled = e.Enabled || used
	e.Data = readData(ctx, e.DataDir, walDir)
	e.Kept = readData(ctx, filepath.Join(e.DataDir, runbook.Aside), "")
	if e.Kept != nil && e.Kept.Verdict == salvage.Complete { // a cluster may have been restored from them, and have gone on
		e.Kept.Verdict = salvage.Prefix
	}
	if e.Enabled {
		observeServing(ctx, setup.Flags, &e)
	}
	return e
}

func orDefault(values []string, other string) []string {
	if len(values) == 0 {
		return []string{other}
	}
	return values
}

// busyTimeout is how long an etcd or a kube-apiserver may take to answer on a host under load.
const busyTimeout = 5 * time.Second

// electionTimeout is how long a member may take to answer at all, and to get a leader if it has none.
const electionTimeout = 2 * time.Second

// observeServing adds the state of the cluster by its member on this host, if that has a quorum.
func observeServing(ctx context.Context, flags []string, e *Etcd) {
	config, source := host.FindEtcd(nil, flags, host.KubeadmPKI)
	if source == "" {
		config.Endpoints = []string{"http://" + host.DefaultEndpoint}
	}
	config.CommandTimeout = electionTimeout
	if config.Answers(ctx, config.Endpoints[0]) != nil {
		return
	}
	client, err := config.Dial(config.Endpoints[0])
	if err != nil {
		return
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, busyTimeout)
	defer cancel()
	status, err := client.Status(ctx, config.Endpoints[0])
	if err != nil {
		return
	}
	if status.Leader == 0 { // wait only for one election
		ctx, cancel = context.WithTimeout(ctx, electionTimeout)
		defer cancel()
	}
	list, err := client.MemberList(ctx) // linearizable, so that it needs a quorum
	if err != nil {
		return
	}
	e.Learner = status.IsLearner
	e.Serves = &State{Cluster: status.Header.ClusterId, Member: status.Header.MemberId, Revision: status.Header.Revision}
	for _, m := range list.Members {
		e.Serves.Members = append(e.Serves.Members, dbfile.Member{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, IsLearner: m.IsLearner})
	}
	if found, err := client.Get(ctx, systemNamespace, clientv3.WithSerializable()); err == nil && len(found.Kvs) > 0 {
		e.Serves.Born = createdAt(found.Kvs[0].Value)
		e.Unmarked = lacksLabel(ctx, client)
	}
	if alarms, err := client.AlarmList(ctx); err == nil && len(alarms.Alarms) > 0 {
		e.Alarm = alarms.Alarms[0].Alarm.String()
	}
}

// lacksLabel reports whether the Node of this host is missing, or lacks the label of the control plane. It reports false if that cannot be read.
func lacksLabel(ctx context.Context, client clientv3.KV) bool {
	name, err := host.NodeName()
	if err != nil {
		return false
	}
	found, err := client.Get(ctx, apiserver.DefaultEtcdPrefix+"/minions/"+name)
	if err != nil {
		return false
	}
	var node corev1.Node
	if len(found.Kvs) > 0 && kubeobject.Decode(found.Kvs[0].Value, &node) != nil {
		return false
	}
	_, marked := node.Labels[host.ControlPlaneRole]
	return !marked
}
