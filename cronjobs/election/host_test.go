package election_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/etcdha/etcdha/cronjobs/election"
)

// host is where instances of one name run, one after the other.
type host struct {
	w    *world
	self election.Instance

	mu     sync.Mutex
	frozen chan struct{} // closed when it continues; nil: it is not frozen
	cut    bool
	busy   bool          // a handover would interrupt a job
	unfit  bool          // see [election.Options.Fit]
	due    int           // see [election.Options.Due]
	other  string        // the last argument of Taken
	faint  bool          // only renewals of its entry on the list are lost
	slow   time.Duration // the longest duration of a request
	looks  func()        // is called once, before it reads the attendance list
	now    *process
}

// process is one instance and its [election.Registry].
type process struct {
	*host
	elector *election.Elector
	stop    context.CancelFunc
	ended   chan struct{}
	dead    bool      // killed
	alarmed bool      // has seen an alarm, and no lock since
	saw     time.Time // when it last saw or had a lock
}

// start starts an instance on a host.
func (w *world) start(h *host) *process {
	p := &process{host: h, ended: make(chan struct{})}
	ctx, stop := context.WithCancel(w.t.Context())
	p.stop = stop

	p.elector = election.New(election.Options{
		Cluster: "production", Self: h.self.Name, Registry: p, Idle: p.idle, Fit: p.fit, Due: p.isDue,
		Stays: func() bool { return w.stays },
		Taken: func(who string) {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.other = who
		},
		Now: time.Now, Log: slog.New(w.log),
	})

	h.mu.Lock()
	h.now = p
	h.mu.Unlock()
	w.note("%s starts", h.self.Name)
	w.running.Go(func() {
		defer close(p.ended)
		p.elector.Run(ctx, p.lead)
	})
	return p
}

func (p *process) idle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.busy
}

func (p *process) isDue() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.due
}

func (p *process) fit() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.unfit
}

// host runs instances of one name, one after the other.
func (w *world) host(name string, member uint64) *host {
	h := &host{w: w, self: election.Instance{Name: name, Member: member}}
	w.hosts = append(w.hosts, h)
	return h
}

// replace replaces the member on a host.
func (h *host) replace(member uint64) {
	h.set(fmt.Sprintf("member %d", member), func() { h.self.Member = member })
}

// who returns the instance on the host with its current member.
func (h *host) who() election.Instance {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.self
}

// kill ends an instance at once. Nothing that it does takes effect any more.
func (h *host) kill() {
	h.w.note("%s is killed", h.self.Name)
	h.mu.Lock()
	p := h.now
	p.dead, h.now = true, nil
	h.mu.Unlock()
	h.thaw()
	p.stop()
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	for t := range p.w.terms {
		if t.host == p {
			delete(p.w.terms, t)
		}
	}
}

// end stops an instance in order.
func (h *host) end() {
	h.w.note("%s is ended", h.self.Name)
	h.thaw()
	h.now.stop()
	<-h.now.ended
	h.now = nil
}

// freeze stops the instance as SIGSTOP does.
func (h *host) freeze() {
	h.w.note("%s is frozen", h.self.Name)
	h.mu.Lock()
	h.frozen = make(chan struct{})
	h.mu.Unlock()
	h.w.mu.Lock()
	defer h.w.mu.Unlock()
	for t := range h.w.terms {
		t.excused = t.excused || t.host.host == h
	}
}

func (h *host) thaw() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.frozen != nil {
		h.w.note("%s goes on", h.self.Name)
		close(h.frozen)
		h.frozen = nil
	}
}

func (h *host) set(what string, change func()) {
	h.w.note("%s: %s", h.self.Name, what)
	h.mu.Lock()
	defer h.mu.Unlock()
	change()
}

// gate blocks while the instance is frozen, and returns an error if it is dead.
func (p *process) gate() error {
	for {
		p.mu.Lock()
		frozen, dead := p.frozen, p.dead
		p.mu.Unlock()
		switch {
		case dead:
			return errors.New("killed")
		case frozen == nil:
			return nil
		}
		<-frozen
	}
}

// lead acts repeatedly, each time for less than the time that MayAct guarantees. It takes some time to stop,
// and until then checks that MayAct returns an error.
func (p *process) lead(ctx context.Context, t election.Term) {
	if p.gate() != nil {
		return
	}
	own := &term{host: p, member: p.who().Member, unlocked: t.Unlocked, ended: func() bool { return ctx.Err() != nil }}
	stop := p.w.lingers()
	p.w.begin(own)
	defer p.w.end(own)

	var ended time.Time
	for {
		if p.gate() != nil {
			return
		}
		if ctx.Err() != nil && ended.IsZero() {
			ended = time.Now()
		}
		if !ended.IsZero() && time.Since(ended) >= stop {
			return
		}

		over, asked := own.ended(), time.Now()
		err := t.MayAct()
		if err == nil && over {
			p.w.mu.Lock()
			p.w.fault("%s may act after its term", p.self.Name)
			p.w.mu.Unlock()
		}
		if err == nil {
			time.Sleep(p.w.takes())
			if p.gate() == nil && time.Since(asked) < spare {
				p.w.act(own, asked)
			}
		}
		time.Sleep(250 * time.Millisecond)
	}
}
