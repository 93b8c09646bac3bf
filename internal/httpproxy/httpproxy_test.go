package httpproxy

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
)

func TestARefusalNamesTheProxyWithoutItsPassword(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer server.Close()
	proxy := &url.URL{Scheme: "http", Host: server.Listener.Addr().String(), User: url.UserPassword("me", "hunter2")}
	config := &rest.Config{Host: "https://127.0.0.1:1", Proxy: http.ProxyURL(proxy)}
	NameInErrors(config)
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Get(config.Host)
	if err == nil {
		response.Body.Close()
		t.Fatal("the request has succeeded")
	}
	if text := err.Error(); !strings.Contains(text, "Forbidden (through the proxy "+proxy.Host) || strings.Contains(text, "hunter2") {
		t.Errorf("got %q", text)
	}
}
