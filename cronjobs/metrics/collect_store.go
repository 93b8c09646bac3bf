package metrics

import (
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

func (s *scrape) store(c *status.Cluster, st *status.Store) {
	s.at(storeRead, st.Read, c.Name, st.Name)
	// Omit storeUp if the last read of the store succeeded but is too old to rely on.
	if st.Err != "" || st.InSight(s.now) {
		s.put(storeUp, boolValue(st.Err == "" && st.Withheld.Err == ""), c.Name, st.Name)
	}
	s.at(storeExpiry, st.Expires, c.Name, st.Name)
	if t := st.Tampering; t.Searched || t.Backups > 0 {
		s.put(storeTampered, float64(t.Backups), c.Name, st.Name)
	}

	known := !st.Read.IsZero()
	if late := c.BackupOverdue(st, s.now); c.Job(jobname.Snapshot) != nil && (known || late) {
		s.put(backupOverdue, boolValue(late), c.Name, st.Name)
	}
	if !known {
		return
	}

	s.newest(backupAt, backupAge, c, st, status.Listed)
	s.put(suspicious, boolValue(st.Suspicious() != nil), c.Name, st.Name)
	s.newest(verifiedAt, verifiedAge, c, st, status.Verified)
	s.newest(rehearsedAt, rehearsedAge, c, st, status.Rehearsed)

	if newest := st.Latest(status.Listed); newest != nil {
		s.put(backupDB, float64(newest.DBSize), c.Name, st.Name)
		s.put(backupStored, float64(newest.StoredSize), c.Name, st.Name)
		s.put(backupRevision, float64(newest.Revision), c.Name, st.Name)
		s.put(backupDuration, newest.Finished.Sub(newest.Started).Seconds(), c.Name, st.Name)
	}

	s.contents(c, st)
}

// newest exports the start time and the age of the newest ordinary backup that has at least the given level of verification.
func (s *scrape) newest(at, age *family, c *status.Cluster, st *status.Store, least status.Rung) {
	b := st.Latest(least)
	if b == nil {
		s.put(at, 0, c.Name, st.Name)
		return
	}
	s.at(at, b.Started, c.Name, st.Name)
	s.since(age, b.Started, c.Name, st.Name)
}

// contents exports the number and the size of the backups.
func (s *scrape) contents(c *status.Cluster, st *status.Store) {
	var emergencies, damaged int
	var bytes int64
	for i := range st.Backups {
		b := &st.Backups[i]
		bytes += b.StoredSize
		if b.Emergency {
			emergencies++
		}
		if b.Rung == status.Failed {
			damaged++
		}
	}

	s.put(storeBackups, float64(len(st.Backups)-emergencies), c.Name, st.Name, "ordinary")
	s.put(storeBackups, float64(emergencies), c.Name, st.Name, "emergency")
	s.put(storeBytes, float64(bytes), c.Name, st.Name)
	s.put(storeDamaged, float64(damaged), c.Name, st.Name)
	s.put(storeUnread, float64(st.Unread), c.Name, st.Name)
}

func (s *scrape) capture(cluster string, v *status.Coverage) {
	if !v.At.IsZero() {
		s.put(captureBehind, boolValue(v.Behind), cluster, v.Store)
	}
	s.since(captureLoss, v.Restorable, cluster, v.Store)
	s.at(captureComplete, v.Complete, cluster, v.Store)

	if !v.Log.Read.IsZero() {
		s.at(captureSince, v.Log.Since, cluster, v.Store)
		s.put(captureHoles, float64(len(v.Log.Holes)), cluster, v.Store)
		s.put(captureDamaged, boolValue(v.Damage != ""), cluster, v.Store)
	}
}
