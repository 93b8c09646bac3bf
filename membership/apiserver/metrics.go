package apiserver

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Values of the label "result" of etcdha_apiserver_rewires_total.
const (
	resultDone   = "done"
	resultFailed = "failed" // the apiserver still has its old server list, unless the agent's log says otherwise
)

// metrics holds one follower's Prometheus metrics, in a separate registry.
type metrics struct {
	registry *prometheus.Registry

	inStep, refused, servers, pending, observed, rewired, reported prometheus.Gauge

	rewires        *prometheus.CounterVec
	configFailures prometheus.Counter
}

func newMetrics() *metrics {
	m := &metrics{registry: prometheus.NewRegistry()}
	auto := promauto.With(m.registry)
	gauge := func(name, help string) prometheus.Gauge {
		return auto.NewGauge(prometheus.GaugeOpts{Namespace: "etcdha", Subsystem: "apiserver", Name: name, Help: help})
	}

	m.inStep = gauge("in_step",
		"1 if the apiserver's configured and running server lists are known to match the etcd members, otherwise 0.")
	m.refused = gauge("refused", "1 while the agent refuses to update an outdated server list and an operator must act, "+
		"for example when the etcd member on the apiserver's host is being removed (stacked topology).")
	m.servers = gauge("servers", "Number of etcd servers listed in the apiserver's file.")
	m.pending = gauge("pending_seconds", "How long the server list in the apiserver's file has been out of date; 0 if it is up to date.")
	m.observed = gauge("last_observation_timestamp_seconds", "When the agent last read the etcd member list, in seconds since 1970.")
	m.rewired = gauge("last_rewire_timestamp_seconds",
		"When the apiserver last became ready with a new server list, in seconds since 1970; 0 if this has not happened since the agent started.")
	m.reported = gauge("last_report_timestamp_seconds",
		"When the agent last reported the apiserver's server list to etcd, in seconds since 1970; "+
			"0 if this has not happened since the agent started.")

	m.rewires = auto.NewCounterVec(prometheus.CounterOpts{
		Namespace: "etcdha", Subsystem: "apiserver", Name: "rewires_total",
		Help: "Attempts to change the apiserver's server list, by result: done or failed.",
	}, []string{"result"})
	m.configFailures = auto.NewCounter(prometheus.CounterOpts{
		Namespace: "etcdha", Subsystem: "apiserver", Name: "config_update_failures_total",
		Help: "Failed attempts to write the server list to kubeadm's configuration in the cluster.",
	})

	for _, result := range []string{resultDone, resultFailed} {
		m.rewires.WithLabelValues(result) // start at 0, so that the first rewiring shows as an increase
	}
	return m
}

func unixSeconds(t time.Time) float64 { return float64(t.UnixMilli()) / 1000 }

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
