package observe

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/http2test"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/restore/recovery"
)

func TestServerThatPrefersHTTP2(t *testing.T) {
	server := http2test.NewServer(t, http2test.Text("members"))
	link, body := get(t.Context(), etcdclient.Config{InsecureSkipVerify: true}, server.URL, "/members")
	if link.State != recovery.Answers || string(body) != "members" {
		t.Errorf("got %+v, %q", link, body)
	}
}

func TestMemberOnAUnixSocketIsSeen(t *testing.T) {
	const url = "unix://etcd.sock"
	t.Chdir(t.TempDir())
	client := clientOf(&etcdflags.Setup{Flags: []string{"--listen-client-urls=" + url}}, nil)

	server := &httptest.Server{Listener: must.Get(net.Listen("unix", "etcd.sock")), Config: &http.Server{Handler: http.NotFoundHandler()}}
	server.Start()
	link, _ := get(t.Context(), client, url, "/version")
	expect.Equal(t, "a running member", link, recovery.Link{State: recovery.Answers})

	server.Close()
	link, _ = get(t.Context(), client, url, "/version")
	expect.Equal(t, "a stopped member", link.State, recovery.Closed)
}
