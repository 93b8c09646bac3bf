package page_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/page"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

func TestDaemonsAreListed(t *testing.T) {
	c := statustest.Healthy("production")
	c.Daemons = status.Daemons{{Name: "a", Host: "cp1"}, {Name: "cp2", Host: "cp2"}, {Name: "pod"}}
	r := httptest.NewRecorder()
	page.Handler(func() status.Fleet { return statustest.Fleet(c) }).ServeHTTP(r, httptest.NewRequest(http.MethodGet, "/", nil))
	if !strings.Contains(r.Body.String(), "Working daemons: a on cp1, cp2, pod.") {
		t.Error(r.Body)
	}
}
