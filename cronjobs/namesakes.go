package cronjobs

import (
	"slices"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/cronjobs/status"
)

// tellNamesake sends an event when another cluster begins to use the name. An instance that finds it so at its start sends one
// when it becomes active.
func (c *cluster) tellNamesake() {
	c.mu.Lock()
	stores := c.observed.Stores
	i := slices.IndexFunc(stores, func(s status.Store) bool { return len(s.Namesakes) > 0 })
	isNews := i >= 0 && c.here && !c.namesakeTold
	c.namesakeTold = i >= 0 && (c.here || c.namesakeTold)
	c.mu.Unlock()
	if isNews {
		text := stores[i].NamesakeText(stores[i].Namesakes[0])
		c.log.Warn(text, "hint", status.NamesakeHint)
		c.send(notify.Event{Kind: notify.Notice, Subject: notify.Backups, Text: c.config.Name + ": " + text, Hint: status.NamesakeHint})
	}
}
