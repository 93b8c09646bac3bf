package etcdclient_test

import (
	"io"
	"net"
	nethttp "net/http"
	"os"
	"testing"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
)

func TestEveryFormOfAnEndpointHasACompleteURL(t *testing.T) {
	dir := must.Get(os.Getwd())
	for endpoint, want := range map[string]string{
		"127.0.0.1:2379":             "http://127.0.0.1:2379",
		"https://[::1]:2379/":        "https://[::1]:2379",
		"https://etcd.example:1/v3":  "https://etcd.example:1",
		"unix:///run/etcd@main/sock": "unix:///run/etcd@main/sock",
		"unixs:/run/etcd.sock":       "unixs:///run/etcd.sock",
		"unix://localhost:2379":      "unix://" + dir + "/localhost:2379",
	} {
		got := etcdclient.Config{InsecureTransport: true}.URL(endpoint)
		expect.Equal(t, "URL of "+endpoint, got, want)
		expect.Equal(t, got+" is complete", must.Get(etcdclient.ParseEndpoint(got)).IsComplete(), true)
	}
}

func TestInvalidEndpointsAreNotQuoted(t *testing.T) {
	for _, endpoint := range []string{"ftp://secret:1", "https://u:secret@h:1", "u:secret@h:1", "unix://u:secret@h", "https://h:secret"} {
		_, err := etcdclient.ParseEndpoint(endpoint)
		if err == nil {
			t.Fatalf("%s is accepted", endpoint)
		}
		expect.Omits(t, err, "secret")
	}
}

func TestGetReachesAUnixSocket(t *testing.T) {
	t.Chdir(t.TempDir())
	echoPath := func(w nethttp.ResponseWriter, r *nethttp.Request) { _, _ = io.WriteString(w, r.URL.Path) }
	server := &nethttp.Server{Handler: nethttp.HandlerFunc(echoPath)}
	listener := must.Get(net.Listen("unix", "s"))
	go func() { _ = server.Serve(listener) }()
	defer server.Close()

	response := must.Get(etcdclient.Config{InsecureTransport: true}.Get(t.Context(), "unix://s", "/metrics"))
	defer response.Body.Close()
	expect.Equal(t, "path", string(must.Get(io.ReadAll(response.Body))), "/metrics")
}
