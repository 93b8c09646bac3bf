package cronjobs

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/status"
)

// notifyDataLoss sends an event when the cluster has lost its data, and when the loss is resolved. Only the active
// instance sends these events. An ongoing loss is reported again daily, and by each instance that becomes active.
func (c *cluster) notifyDataLoss() {
	c.mu.Lock()
	lost := c.observed.Lost
	isActive := c.isActive
	since := c.lostSince
	switch {
	case lost == nil || !isActive:
		c.lostSince = time.Time{}
	case since.IsZero():
		c.lostSince = c.o.Now()
		c.lostNotifiedAt = c.o.Now()
	case c.o.Now().Sub(c.lostNotifiedAt) >= reminderPeriod:
		c.lostNotifiedAt = c.o.Now()
		since = time.Time{} // makes the code below report the loss again
	}
	c.mu.Unlock()

	switch {
	case !isActive || (lost == nil) == since.IsZero(): // this instance is passive, or there is no change to report
	case lost == nil:
		c.log.Info("the data loss is resolved: the data was restored, or someone accepted the current data (etcdha snapshot accept)",
			"since", since)
		c.send(notify.Event{Kind: notify.Recovery, Subject: notify.Data, Since: since,
			Text: c.config.Name + ": the data loss is resolved: the data was restored, or a newer backup was accepted"})
	default:
		hint := c.remedies().Lost()
		c.log.Error("the cluster has lost its data", "members", lost.Members, "revision", lost.Revision,
			"backup", lost.Backup, "store", lost.Store, "had", lost.Had, "hint", hint)
		c.addTrouble("data loss", errors.New(lost.String()))
		c.send(notify.Event{Kind: notify.Emergency, Subject: notify.Data, Text: c.config.Name + ": " + lost.String(), Hint: hint})
	}
}

// notifySuspicious sends an event when the newest backup in a store becomes suspicious, which means that the backup may be
// missing data. If the running cluster is already known to have lost its data, notifySuspicious sends nothing, because
// notifyDataLoss reports that.
func (c *cluster) notifySuspicious(previous status.Cluster) {
	c.mu.Lock()
	current := c.lastSeen()
	isActive := c.isActive
	lost := c.observed.Lost != nil
	c.mu.Unlock()

	if !isActive || lost || previous.Newest() == nil {
		return
	}
	wasSuspicious := slices.ContainsFunc(previous.Stores, func(s status.Store) bool { return s.Suspicious() != nil })
	if wasSuspicious {
		return
	}

	for i := range current.Stores {
		if b := current.Stores[i].Suspicious(); b != nil {
			c.sendSuspicious(current.Stores[i].Name, b)
			return
		}
	}
}

func (c *cluster) sendSuspicious(store string, b *status.Backup) {
	c.send(notify.Event{Kind: notify.Notice, Subject: notify.Backups, Hint: (&status.Store{Name: store}).SuspiciousHint(b),
		Text: fmt.Sprintf("%s: the newest backup is suspicious (it may be missing data), so \"latest\" skips it: %s %s",
			c.config.Name, b.ID, b.Suspicious)})
}

// notifyNewLineage sends an event when the backups show that the cluster was restored or recreated. In that case, the newest
// trusted backup begins a new lineage (a series of backups from one unbroken history of the cluster). Each store may give the
// new lineage a different name, so only the first store that has backups is checked.
func (c *cluster) notifyNewLineage(previous status.Cluster) {
	i := slices.IndexFunc(previous.Stores, func(s status.Store) bool { return s.Err == "" && s.Latest(status.Failed) != nil })

	c.mu.Lock()
	stores := c.observed.Stores
	isActive := c.isActive
	c.mu.Unlock()
	if !isActive || i < 0 {
		return
	}

	before := previous.Stores[i].Latest(status.Failed)
	current := stores[i].Latest(status.Failed)
	if current == nil || current.Lineage == before.Lineage || !current.Started.After(before.Started) {
		return
	}

	c.send(notify.Event{Kind: notify.Notice, Subject: notify.Backups, Text: fmt.Sprintf(
		"%s: backup %s begins a new lineage (history): the cluster was restored or recreated, or another cluster uses the same name",
		c.config.Name, current.ID)})
}
