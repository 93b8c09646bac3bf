package daemon

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
)

const (
	// judgePeriod is the time between two judgements of all clusters.
	judgePeriod = 10 * time.Second
	// DangerDelay is how long a danger lasts before it is an event. An election of etcd, or a restart of a member, is over by then.
	DangerDelay = 30 * time.Second
	// remindAfter is the time between two events for the same danger.
	remindAfter = 24 * time.Hour
)

// Dangers turns the verdicts of the page into events. It has the clusters that are in danger, by name.
type Dangers map[string]*danger

type danger struct {
	since time.Time
	told  time.Time       // of the last event; zero: there was none
	kinds map[string]bool // of the reasons in those events
}

// Update returns an event for each cluster that has a new danger, or no danger any more.
func (d Dangers) Update(fleet status.Fleet) (events []notify.Event) {
	for _, c := range fleet.Clusters {
		v, known := status.Judge(c, fleet.Now), d[c.Name]
		e := notify.Event{Time: fleet.Now, Instance: fleet.Instance, Cluster: c.Name, Subject: notify.Danger}
		switch {
		case v.Level == status.Danger && known == nil:
			d[c.Name] = &danger{since: fleet.Now, kinds: make(map[string]bool)}
		case v.Level == status.Danger:
			if r := known.next(&c, v, fleet.Now); r != nil {
				e.Kind, e.Text, e.Error, e.Hint = notify.Failure, c.Name+" is in danger: "+r.Summary, r.Text, r.Hint
			}
		case known != nil && !c.Observed.IsZero(): // after a reload, nothing is known at first
			if delete(d, c.Name); !known.told.IsZero() {
				e.Kind, e.Text, e.Since = notify.Recovery, c.Name+" is no longer in danger", known.since
			}
		}
		if e.Kind != "" {
			events = append(events, e)
		}
	}
	return events
}

// next returns the worst reason that was not told yet, or nil. An instance that sees everything leaves that to the active one,
// which has the same verdict.
func (d *danger) next(c *status.Cluster, v status.Verdict, now time.Time) (worst *status.Reason) {
	seesStores := !slices.ContainsFunc(c.Stores, func(s status.Store) bool { return !s.InSight(now) })
	seesAll := c.Err == "" && c.InSight(now) && seesStores && c.KeyErr == ""
	if hasOther := c.Active != "" && !c.Here; hasOther && seesAll || now.Sub(d.since) < DangerDelay {
		return nil
	}
	if now.Sub(d.told) >= remindAfter {
		clear(d.kinds)
	}
	for _, r := range v.Reasons {
		if r.Level == status.Danger && !d.kinds[r.Kind] {
			worst, d.kinds[r.Kind], d.told = cmp.Or(worst, &r), true, now
		}
	}
	return worst
}

// tellDangers sends the events of [Dangers] and of [stalls] until ctx ends.
func (s *Service) tellDangers(ctx context.Context) {
	dangers, stalled := make(Dangers), make(stalls)
	for timer.Sleep(ctx, judgePeriod) == nil {
		s.contained(func() {
			fleet := s.fleet()
			for _, e := range slices.Concat(dangers.Update(fleet), stalled.update(fleet)) {
				s.notify.Tell(e)
			}
		})
	}
}

// stillTrue reports whether an event that this instance has sent still holds. Another instance may have sent its recovery.
func (s *Service) stillTrue(e notify.Event) bool {
	clusters := s.fleet().Clusters
	i := slices.IndexFunc(clusters, func(c status.Cluster) bool { return c.Name == e.Cluster })
	isOfActive := e.Subject == "" || e.Subject == notify.Data
	if i < 0 || isOfActive && !clusters[i].Here {
		return false
	}
	job := clusters[i].Job(jobname.Name(e.Job))
	return e.Subject != "" || job != nil && clusters[i].Fails(job)
}

// errUnheard is the warning for a configuration in which a failure shows only in the log.
var errUnheard = fail.WithHint(errors.New("nobody would be told of a failure"), "add a webhook, a ping of a job, or a server that Prometheus can reach")

// isHeard reports whether a failure of a cluster can reach a person.
func isHeard(f *config.File, c config.Cluster) bool {
	isScraped := f.Server.TokenFile != "" || f.Server.ClientCAFile != "" // any address but loopback needs one
	return len(f.Webhooks) > 0 || isScraped || slices.ContainsFunc(c.Jobs, func(j config.Job) bool { return j.Ping != "" })
}

// TestWebhooks sends a notice to each webhook, once.
func (s *Service) TestWebhooks(ctx context.Context) error {
	name := s.first.Clusters[0].Name
	return s.notify.Try(ctx, notify.Event{Kind: notify.Notice, Subject: notify.Test, Time: s.Jobs.Now(), Instance: s.Jobs.Instance, Cluster: name,
		Text: name + ": this is a test of etcdha; failures will arrive here"})
}
