package faultproxy

import (
	"context"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"strconv"
	"time"
)

// Kind is a way in which a request can go wrong.
type Kind string

// The kinds of faults.
const (
	None           Kind = ""
	ResetBefore    Kind = "reset before the server has seen the request"
	ResetRequest   Kind = "reset in the middle of the request"
	ResetAfter     Kind = "reset after the server has acted, before it answers"
	ResetAnswer    Kind = "reset in the middle of the answer"
	Stall          Kind = "no answer, and the server has seen nothing"
	StallAnswer    Kind = "stall in the middle of the answer"
	SlowAnswer     Kind = "answer in small pieces"
	InternalError  Kind = "500 InternalError"
	SlowDown       Kind = "503 SlowDown"
	CorruptRequest Kind = "a byte of the request is changed"
	CorruptAnswer  Kind = "a byte of the answer is changed"
	LateRequest    Kind = "the server works on it for a while, also when the client has gone"
)

// Kinds are all kinds of faults.
var Kinds = []Kind{
	ResetBefore, ResetRequest, ResetAfter, ResetAnswer, Stall, StallAnswer, SlowAnswer,
	InternalError, SlowDown, CorruptRequest, CorruptAnswer, LateRequest,
}

var silent = log.New(io.Discard, "", 0)

// reset closes a connection so that the other side sees it reset.
func reset(w http.ResponseWriter) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	if c, ok := conn.(interface{ NetConn() net.Conn }); ok { // closing the TLS connection would send a close_notify first
		conn = c.NetConn()
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	_ = conn.Close()
}

// resetRequest forwards half of the body and then resets the connection.
func (p *Proxy) resetRequest(w http.ResponseWriter, r *http.Request) {
	if r.ContentLength > 0 {
		r.Body = io.NopCloser(&changingBody{r: r.Body, at: r.ContentLength / 2, then: cut})
		p.forward.ServeHTTP(&discardedResponse{header: http.Header{}}, r)
	}
	reset(w)
}

// lateness is how long the server waits for the end of a LateRequest.
const lateness = 500 * time.Millisecond

// late forwards the request without its last byte, and sends that byte later.
func (p *Proxy) late(w http.ResponseWriter, r *http.Request, fault Fault) {
	wait := func() {
		if fault.Then != nil {
			fault.Then()
		}
		select {
		case <-time.After(lateness):
		case <-p.testEnded:
		}
	}

	if r.ContentLength > 0 {
		last := func(b []byte) (int, error) { wait(); return len(b), nil }
		r.Body = io.NopCloser(&changingBody{r: r.Body, at: r.ContentLength - 1, then: last})
	} else {
		wait()
	}

	ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
	defer cancel()
	p.forward.ServeHTTP(w, r.WithContext(ctx))
}

// stall reads a request and waits until the client disconnects. That can be detected only after the body was
// read.
func (p *Proxy) stall(r *http.Request, fault Fault) {
	_, _ = io.Copy(io.Discard, r.Body)
	if fault.Then != nil {
		fault.Then()
	}
	p.timeOut(r)
	select {
	case <-r.Context().Done():
	case <-p.testEnded:
	}
}

// refuse responds with an error document. S3 and Azure use the same format, and Azure repeats the code in a header.
func refuse(w http.ResponseWriter, r *http.Request, status int, code string) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.Header().Set("Content-Type", "application/xml")
	w.Header().Set("X-Ms-Error-Code", code)
	w.WriteHeader(status)
	if r.Method != http.MethodHead {
		_, _ = fmt.Fprintf(w, `<?xml version="1.0" encoding="UTF-8"?><Error><Code>%s</Code><Message>planned by the test</Message></Error>`, code)
	}
}

// damageResponse forwards the request and then damages the response.
func (p *Proxy) damageResponse(w http.ResponseWriter, r *http.Request, fault Fault) {
	kind := fault.Kind
	answer := &recordedResponse{discardedResponse: discardedResponse{header: http.Header{}}}
	p.forward.ServeHTTP(answer, r)
	half := len(answer.body) / 2

	maps.Copy(w.Header(), answer.header)
	if r.Method != http.MethodHead {
		w.Header().Set("Content-Length", strconv.Itoa(len(answer.body)))
	}

	if kind == CorruptAnswer && len(answer.body) > 0 {
		answer.body[half] ^= 1
	}
	if half == 0 && (kind == ResetAnswer || kind == StallAnswer) { // the body is too short to send half of it
		if kind == StallAnswer {
			p.stall(r, fault)
		}
		reset(w)
		return
	}

	w.WriteHeader(answer.status)
	switch kind {
	case SlowAnswer:
		p.trickle(w, answer.body)
	case ResetAnswer:
		_, _ = w.Write(answer.body[:half])
		_ = http.NewResponseController(w).Flush()
		reset(w)
	case StallAnswer:
		p.deliver(w, r, answer.body[:half])
		p.stall(r, fault)
		reset(w)
	default:
		_, _ = w.Write(answer.body)
	}
}

// trickle writes a body in 50 pieces, with a pause after each.
func (p *Proxy) trickle(w http.ResponseWriter, body []byte) {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for piece := len(body)/50 + 1; len(body) > 0; {
		n := min(piece, len(body))
		if _, err := w.Write(body[:n]); err != nil {
			return
		}
		_ = http.NewResponseController(w).Flush()
		body = body[n:]
		<-tick.C
	}
}

// discardedResponse discards a response.
type discardedResponse struct{ header http.Header }

func (u *discardedResponse) Header() http.Header         { return u.header }
func (u *discardedResponse) WriteHeader(int)             {}
func (u *discardedResponse) Write(p []byte) (int, error) { return len(p), nil }

// recordedResponse records a response before it is changed.
type recordedResponse struct {
	discardedResponse
	status int
	body   []byte
}

func (k *recordedResponse) WriteHeader(status int) { k.status = status }

func (k *recordedResponse) Write(p []byte) (int, error) {
	k.body = append(k.body, p...)
	return len(p), nil
}

// changingBody is a body that applies a change to the byte at an offset.
type changingBody struct {
	r    io.Reader
	at   int64
	then func(p []byte) (int, error)
}

func (c *changingBody) Read(p []byte) (int, error) {
	if c.at == 0 {
		n, err := c.r.Read(p[:min(len(p), 1)])
		if n == 1 {
			c.at--
			return c.then(p[:1])
		}
		return n, err
	}
	if c.at > 0 {
		p = p[:min(int64(len(p)), c.at)]
	}
	n, err := c.r.Read(p)
	if c.at > 0 {
		c.at -= int64(n)
	}
	return n, err
}

func flip(p []byte) (int, error) {
	p[0] ^= 1
	return 1, nil
}

func cut([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }
