package etcdclient

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestAPasswordDoesNotFollowAGuessedPeerURL(t *testing.T) {
	const voter = "http://192.0.2.1:2379"
	var learner string
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `[{"clientURLs": [%q], "isLearner": true}, {"clientURLs": [%q]}]`, learner, voter)
	}))

	// The guess is the port after the client port.
	learner = fmt.Sprint("http://127.0.0.1:", server.Listener.Addr().(*net.TCPAddr).Port-1)
	server.Start()
	defer server.Close()

	config := Config{InsecureTransport: true}
	expect.Equal(t, "voters without a login", fmt.Sprint(config.VotersOf(t.Context(), learner)), "["+voter+"]")

	config.User = "root"
	expect.Equal(t, "voters with a login", len(config.VotersOf(t.Context(), learner)), 0)
}
