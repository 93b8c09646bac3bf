package host

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// VotersOfLearner returns the client URLs of the voters if the only endpoint of config is a learner on this host. Otherwise it
// returns nil. An endpoint on another host is not tested, because that would slow down every remote command.
func VotersOfLearner(ctx context.Context, log *slog.Logger, config etcdclient.Config) []string {
	if len(config.Endpoints) != 1 {
		return nil
	}
	learner := config.URL(config.Endpoints[0])
	if !LeadsHere(ctx, learner) || !config.IsLearner(ctx, learner) {
		return nil
	}

	voters := config.VotersOf(ctx, learner)
	if len(voters) == 0 {
		voters = othersInDataDir(ctx, log, learner)
	}

	// The password and the data must not leave TLS.
	if !IsNotHTTPS(learner) {
		voters = slices.DeleteFunc(voters, IsNotHTTPS)
	}
	slices.Sort(voters)
	return slices.Compact(voters)
}

// othersInDataDir returns the client URLs of the other members in the data directory of the member at a local endpoint.
func othersInDataDir(ctx context.Context, log *slog.Logger, endpoint string) []string {
	stored := MembersIn(ctx, log, cmp.Or(AsListening(etcdflags.OfHost("/")).DataDir(), datadir.Default), endpoint)
	if !etcdclient.HasPortOf(stored.OwnURLs, endpoint) { // the endpoint is a second etcd, or a tunnel
		return nil
	}
	return slices.DeleteFunc(stored.URLs, func(url string) bool { return slices.Contains(stored.OwnURLs, url) })
}

// UseVoters puts the result of [VotersOfLearner] before the endpoint of config, and logs that.
func UseVoters(ctx context.Context, log *slog.Logger, config *etcdclient.Config) {
	if voters := VotersOfLearner(ctx, log, *config); len(voters) > 0 {
		log.Info("etcd on this host is a learner: using the voters", "endpoints", strings.Join(voters, ","))
		config.Endpoints = append(voters, config.Endpoints...)
	}
}
