package server

import (
	"fmt"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/page"
	"github.com/etcdha/etcdha/internal/testing/golden"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

// Probes and scrapers rely on the routes and their content types.
func TestReleasedRoutes(t *testing.T) {
	s := newServed(t, config.Server{Listen: "127.0.0.1:0"})
	s.options.Page = page.Handler(func() status.Fleet {
		return statustest.Fleet(statustest.Situations[0].Cluster("a"), statustest.Situations[0].Cluster("b"))
	})
	s.start()
	var lines []string
	for _, path := range []string{"/", "/?q=a", "/cluster/a", "/healthz", "/metrics", "/readyz"} {
		answer := s.ask(path, nil)
		lines = append(lines, fmt.Sprintf("GET %s %d %s", path, answer.code, answer.header.Get("Content-Type")))
	}
	golden.Check(t, "testdata/released-routes.txt", lines)
}
