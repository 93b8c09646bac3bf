package recovery

import (
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// This file decides which risks of a plan the user has yet to accept, and names the flags that accept them.

// OpenRisks returns the risks that the user has not accepted yet, and the command-line flags that accept them.
func (p *Plan) OpenRisks() (risks []string, flags string) {
	open := filter(p.Abandoned, func(u *Unreachable) bool { return !p.view.isDeclaredGone(u) })
	if len(open) > 0 {
		risks = append(risks, labels(open)+english.PluralWord(len(open), " is", " are")+" unreachable and may have newer data")
	}
	for _, u := range open {
		flags += " --gone " + text.Quote(u.Label())
	}

	accepted := p.view.LoseAfter
	isUnanswered := accepted.IsZero() && !p.view.GoesBack() // requesting a rollback implies accepting its loss
	if p.Loss != nil && (isUnanswered || p.Loss.Time.Before(accepted)) {
		risks = append(risks, p.Loss.DescribeLoss(p.view.Began))
		flags += " --lose-after " + p.Loss.Time.UTC().Format(time.RFC3339)
	}

	return risks, flags
}

// Unanswered returns an error that lists the risks that the user has not accepted yet, or nil. The hint names the flags
// that accept them.
func (p *Plan) Unanswered() error {
	risks, flags := p.OpenRisks()
	if len(risks) == 0 {
		return nil
	}

	accept := advice.Hintf("nothing was changed; to accept the risk, add:%s", flags)
	return fail.WithHint(fail.Unsafef("%s", strings.Join(risks, "; ")), "%s", advice.Lines(accept, p.abandonedHint()))
}

// abandonedHint returns a hint on how to bring back an unreachable host instead of abandoning it.
//
// Members that run on empty disks must be stopped first. They vote under their old IDs, but have forgotten the writes that they
// acknowledged. They would elect the returning host as leader even if it lacks some of those writes.
func (p *Plan) abandonedHint() advice.Hint {
	if len(p.Abandoned) == 0 {
		return advice.Hint{}
	}

	s := p.view.source()
	empty := p.view.where(func(h *Host) bool {
		d := h.Etcd.Data
		runsEmpty := h.Etcd.Enabled && d != nil && d.Empty
		return runsEmpty && d.sameIDs(s.state)
	})
	if len(empty) == 0 {
		return advice.Prose("if a missing host is just powered off, start it instead, and repeat the command")
	}
	return advice.Hintf("if a missing host returns with outdated data, a member without data could elect that host as leader. "+
		"Before you start a missing host, run on %s: %s", names(empty), advice.Command("etcdha host stop etcd"))
}
