package daemon

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
)

// report handles an event from package cronjobs. Another daemon may already have sent the same event, which package cronjobs
// cannot know. A daemon therefore lets its alerters decide what to send. Under "daemon --once", the event is sent unchanged.
func (s *Service) report(e notify.Event) {
	isJobRecovery := e.Kind == notify.Recovery && e.Subject == ""
	switch {
	case s.Single != nil && isJobRecovery:
		s.notify.Tell(e)
		s.recordRecovery(e)
	case s.Single != nil:
		s.notify.Tell(e)
	case e.Subject == notify.Member && e.Error != "": // an emergency backup has failed; the outage already has an alert
		e.Kind = notify.Notice
		e.Subject = notify.Backups
		s.notify.Tell(e)
	case e.Kind == notify.Notice, isJobRecovery && e.Since.Before(s.started):
		s.reported.Store(e, nil)
	}

	s.updateAlertsSoon()
}

// recordRecovery marks a job's stored alert as ended, after the job has succeeded under "daemon --once". That run sends the
// recovery event itself, and the mark keeps a running daemon from sending the event again.
func (s *Service) recordRecovery(e notify.Event) {
	record := s.alertRecord(e.Cluster)
	if record == nil {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), LastWords)
	defer cancel()

	// If this read fails, the alert stays open for now, and a running daemon ends it later.
	all, _ := record.read(ctx)
	if a := s.alerter(record.cluster).findOpen(all, topicOf(e)); a != nil {
		a.Event = e
		a.Delivered = true
		a.Version++
		_ = record.write(ctx, all)
	}
}

func (s *Service) updateAlertsSoon() {
	select {
	case s.wake <- struct{}{}:
	default: // an update is already pending
	}
}

// runAlerters updates the alerts of all clusters until ctx ends.
func (s *Service) runAlerters(ctx context.Context) {
	tick := time.NewTicker(judgePeriod)
	defer tick.Stop()

	for ctx.Err() == nil {
		s.logPanic(func() { s.updateAlerts(ctx) })
		select {
		case <-ctx.Done():
		case <-tick.C:
		case <-s.wake:
		}
	}
}

func (s *Service) updateAlerts(ctx context.Context) {
	var reported []notify.Event
	for e := range s.reported.Range {
		reported = append(reported, e.(notify.Event))
		s.reported.Delete(e)
	}

	fleet := s.fleet()
	var all fail.Group
	for _, c := range fleet.Clusters {
		if record := s.alertRecord(c.Name); record != nil {
			all.Go(func() {
				var shared sharedAlerts = record
				if s.Elect && c.Quorum { // without an election, a daemon writes nothing to etcd
					etcd := s.checkingRegistry(record.cluster)
					defer etcd.Close()
					shared = &fallbackRecord{stores: record, etcd: etcd, now: fleet.Now}
				}
				s.alerter(record.cluster).update(ctx, &c, fleet.Now, shared, reported)
			})
		}
	}
	all.Wait()
}

// alertRecord returns the alert record of a cluster. It returns nil if the cluster is unknown or no webhooks are configured.
func (s *Service) alertRecord(cluster string) *alertRecord {
	f := s.current.Load()
	if f == nil || len(f.Webhooks) == 0 {
		return nil
	}

	i := slices.IndexFunc(f.Clusters, func(c config.Cluster) bool { return c.Name == cluster })
	if i < 0 {
		return nil
	}
	return &alertRecord{cluster: f.Clusters[i], options: s.Jobs}
}

func (s *Service) alerter(c config.Cluster) *alerter {
	t, ok := s.alerters.Load(c.Name)
	if !ok {
		self := witness{Instance: s.Jobs.Instance, Machine: machineHash(), Endpoints: digest(fmt.Sprint(c.Endpoints))}
		t, _ = s.alerters.LoadOrStore(c.Name, newAlerter(self, s.notify))
	}
	return t.(*alerter)
}

// machineHash returns a hash of the machine IDs that this process can read. The hash distinguishes a host from a clone with the
// same name.
func machineHash() string {
	system, _ := textfile.Read("/etc/machine-id")
	hardware, _ := textfile.Read("/sys/class/dmi/id/product_uuid")
	return digest("etcdha " + string(system) + string(hardware))
}

func digest(text string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))) }

// accepted implements [notify.Options.Accepted].
func (s *Service) accepted(e notify.Event) {
	if t, ok := s.alerters.Load(e.Cluster); ok {
		t.(*alerter).outbox.accepted(e)
		s.updateAlertsSoon()
	}
}

// stillTrue implements [notify.Options.StillTrue].
func (s *Service) stillTrue(e notify.Event) bool {
	t, ok := s.alerters.Load(e.Cluster)
	return ok && s.alertRecord(e.Cluster) != nil && t.(*alerter).outbox.isFiring(topicOf(e))
}

// errNoAlerting is the warning for a configuration in which failures appear only in the log.
var errNoAlerting = fail.WithHint(errors.New("failures would not be reported to anyone"),
	"configure a webhook, a ping URL for a job, or a server address that Prometheus can scrape")

// hasAlerting reports whether the configuration has a way to report a cluster's failures to a person.
func hasAlerting(f *config.File, c config.Cluster) bool {
	// Assume that Prometheus scrapes the daemon if a token or a client CA is configured. Prometheus needs a non-loopback
	// address, and the server listens on such an address only with one of these two settings.
	isScraped := f.Server.TokenFile != "" || f.Server.ClientCAFile != ""
	return len(f.Webhooks) > 0 || isScraped || slices.ContainsFunc(c.Jobs, func(j config.Job) bool { return j.Ping != "" })
}

// TestWebhooks sends a notice to each webhook, once.
func (s *Service) TestWebhooks(ctx context.Context) error {
	name := s.first.Clusters[0].Name
	return s.notify.Try(ctx, notify.Event{Kind: notify.Notice, Subject: notify.Test, Time: s.Jobs.Now(), Instance: s.Jobs.Instance,
		Cluster: name, Text: name + ": this is a test notification from etcdha; failures will be reported here"})
}
