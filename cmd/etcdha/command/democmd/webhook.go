package democmd

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cronjobs/notify"
)

// maxEventSize limits the body of a request to the webhook, in bytes.
const maxEventSize = 64 << 10

// startWebhook stands in for a chat service: it prints the events that a daemon sends to the returned URL.
func (d *demo) startWebhook() (url string, _ io.Closer, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}

	server := &http.Server{Handler: http.HandlerFunc(d.printEvent), ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(l) }() // ends when the server is closed
	return "http://" + l.Addr().String(), server, nil
}

func (d *demo) printEvent(w http.ResponseWriter, r *http.Request) {
	var event notify.Event
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxEventSize)).Decode(&event); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	d.print(console.Yellow, "hook", event.Text)
}
