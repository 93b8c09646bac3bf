package restorecmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/listen"
	"github.com/etcdha/etcdha/restore/replay"
)

// standbyMonitor publishes the state of restore follow in the log, in health probes and in metrics.
type standbyMonitor struct {
	log *slog.Logger

	mu      sync.Mutex
	state   replay.State
	problem error
	logged  time.Time
}

// logEvery is how often the standby's revision is logged.
const logEvery = time.Minute

func (m *standbyMonitor) report(s replay.State, problem error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if isDue := s != m.state && cmdline.Now().Sub(m.logged) >= logEvery; isDue || s.Backup != m.state.Backup {
		m.logged = cmdline.Now()
		m.log.Info("the standby is ready",
			"revision", s.Revision, "of", s.Time.UTC().Format(time.RFC3339), "proven", s.Proven, "backup", s.Backup)
	}
	m.state = s
	m.problem = problem
}

// current returns the standby's state and its problem, if any. It rechecks the state's age, because a hung follower
// stops reporting.
func (m *standbyMonitor) current() (replay.State, error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.problem != nil {
		return m.state, m.problem
	}
	return m.state, m.state.Problem(cmdline.Now())
}

// serve serves the probes and metrics at an address until stop is called. With an empty address, it does nothing.
func (m *standbyMonitor) serve(ctx context.Context, address string) (stop func(), err error) {
	var l net.Listener
	switch path, isSocket := strings.CutPrefix(address, listen.UnixScheme); {
	case address == "":
		return func() {}, nil
	case isSocket:
		l, err = listen.Unix(path)
	default:
		l, err = net.Listen("tcp", address)
	}
	if err != nil {
		return nil, fail.WithHint(fail.Usagef("--listen: %v", err), "give a free port, such as --listen 127.0.0.1:9381")
	}

	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.CollectorFunc(m.collect))
	health := listen.Health{
		Alive:   func() (string, error) { return "ok", nil },
		Ready:   m.ready,
		Metrics: promhttp.HandlerFor(registry, promhttp.HandlerOpts{}),
	}

	ctx, cancel := context.WithCancel(ctx)
	var serving fail.Group
	serving.Go(func() {
		if err := listen.Serve(ctx, l, health.Routes(), m.log); err != nil {
			m.log.Warn("the metrics server has stopped", "error", err)
		}
	})
	return func() { cancel(); serving.Wait() }, nil
}

// ready implements the readiness probe. The probe is unauthenticated, so its error omits the details, which may name the store.
func (m *standbyMonitor) ready() (string, error) {
	s, problem := m.current()
	if problem != nil {
		return "", errors.New("the standby db is out of date or has not passed its checks: see the log")
	}
	return fmt.Sprint("the standby is at revision ", s.Revision), nil
}

// collect sends the metrics of docs/metrics.md.
func (m *standbyMonitor) collect(metrics chan<- prometheus.Metric) {
	s, problem := m.current()
	gauge := func(name, help string, value float64) {
		desc := prometheus.NewDesc("etcdha_standby_"+name, help, []string{"cluster"}, nil)
		metrics <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, s.Cluster)
	}

	ready := 0.0
	if problem == nil {
		ready = 1
	}
	gauge("ready", "1 if the standby is less than 2 minutes behind and restore follow reports no problems.", ready)
	if !s.Complete.IsZero() {
		gauge("revision", "Revision of the standby.", float64(s.Revision))
		gauge("complete_timestamp_seconds", "Time up to which the standby has every change, in seconds since 1970.",
			float64(s.Complete.UnixMilli())/1000)
	}
}
