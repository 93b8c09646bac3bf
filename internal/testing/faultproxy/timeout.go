package faultproxy

import (
	"context"
	"net"
	"net/http"
	"net/http/httptrace"
	"time"
)

// Impatient returns a context whose requests time out as soon as the proxy stalls them. A store can then keep its long
// timeout: with a short one, it could not tell a stall from a server on a busy machine.
func (p *Proxy) Impatient(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(got httptrace.GotConnInfo) { p.impatient.Store(got.Conn.LocalAddr().String(), got.Conn) },
		GotFirstResponseByte: func() {
			select {
			case p.received <- struct{}{}:
			default:
			}
		},
	})
}

// timeOut expires the connection of an impatient client, as the store's own timeout would.
func (p *Proxy) timeOut(r *http.Request) {
	if conn, ok := p.impatient.Load(r.RemoteAddr); ok {
		_ = conn.(net.Conn).SetDeadline(time.Unix(1, 0))
	}
}

// deliver sends the start of a response, and waits until an impatient client has received its first TLS record. That has
// the headers and some of the body, so that a download makes progress before it times out.
func (p *Proxy) deliver(w http.ResponseWriter, r *http.Request, body []byte) {
	select {
	case <-p.received: // discard the signal of an earlier response
	default:
	}
	_, _ = w.Write(body)
	_ = http.NewResponseController(w).Flush()
	if _, ok := p.impatient.Load(r.RemoteAddr); ok {
		select {
		case <-p.received:
		case <-r.Context().Done():
		}
	}
}
