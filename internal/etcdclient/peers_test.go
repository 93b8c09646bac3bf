package etcdclient

import (
	"testing"

	"github.com/etcdha/etcdha/internal/testing/http2test"
)

func TestPeerThatPrefersHTTP2(t *testing.T) {
	server := http2test.NewServer(t, http2test.Text(`[{"name": "cp1"}]`))
	security, err := Config{InsecureSkipVerify: true}.TLS()
	if err != nil {
		t.Fatal(err)
	}
	if members, err := fetchPeerMembers(t.Context(), server.URL, security); err != nil || members[0].Name != "cp1" {
		t.Errorf("got %v, %v", members, err)
	}
}
