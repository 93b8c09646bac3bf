// Package metrics exports the state of the clusters to Prometheus.
//
// Every label has few values: names of the configuration, jobs, kinds of failure, and names of members. The series of
// a removed cluster are removed, too. No label is named job or instance, because Prometheus sets those for its targets.
package metrics

import (
	"log/slog"
	"net/http"
	"runtime"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status"
)

// Metrics exports the metrics of one daemon instance. It stores only the counters, and computes all gauges from the current
// state at each scrape.
type Metrics struct {
	Log *slog.Logger // logs a panic during a scrape; set it before the first scrape

	fleet    func() status.Fleet
	registry *prometheus.Registry

	mu       sync.Mutex
	runs     map[jobKey]*runs
	webhooks map[string]*webhookCounts
}

// New returns metrics that call fleet for the current state at each scrape.
func New(fleet func() status.Fleet) *Metrics {
	m := &Metrics{
		Log:   slog.New(slog.DiscardHandler),
		fleet: fleet, registry: prometheus.NewRegistry(),
		runs: make(map[jobKey]*runs), webhooks: make(map[string]*webhookCounts),
	}
	m.registry.MustRegister(m, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// Handler serves /metrics. A metric that cannot be exported, for example because a name is not valid UTF-8, does not affect
// the others.
func (m *Metrics) Handler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError})
}

// Use sets the webhooks of a new configuration. It drops the counters of removed webhooks.
func (m *Metrics) Use(hooks []config.Webhook) {
	m.mu.Lock()
	defer m.mu.Unlock()

	old := m.webhooks
	m.webhooks = make(map[string]*webhookCounts)
	for _, h := range hooks {
		m.webhooks[h.Name] = old[h.Name]
		if old[h.Name] == nil {
			// Export the counters while they are still zero, so that Prometheus sees the first event as an increase.
			m.webhooks[h.Name] = &webhookCounts{}
		}
	}
}

// Describe implements [prometheus.Collector].
func (m *Metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, f := range families {
		ch <- f.desc
	}
}

// Collect implements [prometheus.Collector].
func (m *Metrics) Collect(ch chan<- prometheus.Metric) {
	m.logPanic(func() {
		f := m.fleet()
		s := &scrape{ch: ch, now: f.Now}

		s.put(buildInfo, 1, f.Version, runtime.Version())
		s.put(configLoaded, boolValue(f.Config.Err == ""))
		s.at(configLoadedAt, f.Config.Loaded)

		for i := range f.Clusters {
			m.logPanic(func() { s.cluster(&f.Clusters[i]) })
		}
		m.exportCounters(s, &f)
	})
}

// logPanic calls f and logs a panic. The registry collects in its own goroutine, where a panic would end the process.
func (m *Metrics) logPanic(f func()) {
	var err error
	defer fail.Recover(m.Log, &err)
	f()
}
