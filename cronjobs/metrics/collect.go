package metrics

import (
	"strings"
	"time"

	"github.com/etcdha/etcdha/status"
)

// cluster exports all gauges of one cluster.
func (s *scrape) cluster(c *status.Cluster) {
	verdict := status.Judge(*c, s.now)
	for level := range status.Danger + 1 {
		s.put(clusterVerdict, boolValue(level == verdict.Level), c.Name, level.String())
	}

	s.put(clusterActive, boolValue(c.Here), c.Name)
	if c.Active != "" {
		s.put(clusterActiveIs, 1, c.Name, c.Active)
	}
	s.put(emergency, boolValue(c.Emergency != nil), c.Name)
	if c.Emergency != nil {
		s.put(emergencySaved, boolValue(c.Emergency.Backup != ""), c.Name)
	}

	s.members(c)
	s.certificates(c)
	for i := range c.Stores {
		s.store(c, &c.Stores[i])
	}

	for _, d := range c.Disks() {
		s.put(diskFree, float64(d.Free), c.Name, d.Store, d.Dir)
		s.put(diskLow, boolValue(d.IsLow), c.Name, d.Store, d.Dir)
	}

	if c.KeyErr != "" {
		s.put(wrongIdentity, 1, c.Name)
	}
	if c.Encryption().LacksKeys {
		s.put(lacksKeys, 1, c.Name)
	}

	for _, v := range c.Coverages(s.now) {
		s.capture(c.Name, &v)
	}
	for i := range c.Jobs {
		s.job(c, &c.Jobs[i])
	}
	for _, f := range c.Failures {
		if c.IsUnrecorded(f, s.now) && f.IsLasting() {
			s.at(jobFailedAt, f.Last, c.Name, string(f.Job), failureKind(f.AsJob().Last))
		}
	}
}

// members exports the last observation of the members, unless it failed or is too old: the old
// values would make an unreachable cluster look healthy.
func (s *scrape) members(c *status.Cluster) {
	s.at(clusterSeen, c.Observed, c.Name)
	if c.Err != "" {
		s.put(clusterUp, 0, c.Name)
		return
	}
	if !c.InSight(s.now) || c.Offline {
		return
	}

	s.put(clusterUp, 1, c.Name)
	s.put(clusterQuorum, boolValue(c.Quorum), c.Name)
	s.put(clusterMargin, float64(c.Margin), c.Name)
	s.put(dataLost, boolValue(c.Lost != nil), c.Name)

	// Several members may have the same finding, but each series must be exported only once.
	exported := make(map[string]bool)
	for _, alarm := range c.Alarms {
		if kind, member, _ := strings.Cut(alarm, " on "); !exported[alarm] {
			exported[alarm] = true
			s.put(clusterAlarm, 1, c.Name, kind, member)
		}
	}
	for _, f := range c.Findings {
		if key := f.Code + " " + f.Severity; !c.Notice(f) && !exported[key] {
			exported[key] = true
			s.put(clusterFinding, 1, c.Name, f.Code, f.Severity)
		}
		if key := "planned " + f.Code + " " + f.Member; f.Planned && !exported[key] {
			exported[key] = true
			s.put(clusterPlanned, 1, c.Name, f.Code, f.Member)
		}
	}

	names := make(map[string]int)
	for _, m := range c.Members {
		names[m.Name]++
	}
	for i := range c.Members {
		m := &c.Members[i]
		name := m.Name
		if name == "" || names[name] > 1 { // the member has not started yet, or its name is not unique
			name = m.ID
		}
		s.member(c.Name, name, m)
	}
}

func (s *scrape) member(cluster, name string, m *status.Member) {
	s.put(memberHealthy, boolValue(m.Healthy), cluster, name)
	s.put(memberLeader, boolValue(m.Leader), cluster, name)
	s.put(memberLearner, boolValue(m.Learner), cluster, name)

	if m.Healthy {
		s.put(memberLag, float64(m.Lag), cluster, name)
	}
	if m.DBSize > 0 { // the size is 0 if the member did not answer
		s.put(memberDB, float64(m.DBSize), cluster, name)
		s.put(memberInUse, float64(m.DBInUse), cluster, name)
	}
	if m.Quota > 0 {
		s.put(memberQuota, float64(m.Quota), cluster, name)
	}
}

// certificates exports the expiry of each certificate. If several have the same name, the earliest counts.
func (s *scrape) certificates(c *status.Cluster) {
	first := make(map[string]time.Time)
	for _, cert := range c.Certificates {
		if at, ok := first[cert.Name]; !ok || cert.Expires.Before(at) {
			first[cert.Name] = cert.Expires
		}
	}

	for name, at := range first {
		s.at(certificate, at, c.Name, name)
	}
}

func (s *scrape) job(c *status.Cluster, j *status.Job) {
	cluster := c.Name
	name := string(j.Name)
	s.at(jobNext, j.Next, cluster, name)
	s.put(jobRunning, boolValue(!j.Running.IsZero()), cluster, name)
	s.at(jobExpected, j.Expected, cluster, name)
	if !j.Name.Traits().Watch {
		s.put(jobOverdue, boolValue(c.Overdue(j)), cluster, name)
	}

	if r := j.Last; r != nil {
		s.at(jobLastAt, r.Finished, cluster, name)
		s.since(jobLastAge, r.Finished, cluster, name)
		s.put(jobPassed, boolValue(r.Passed), cluster, name)
		if c.Fails(j) {
			s.at(jobFailedAt, r.Finished, cluster, name, failureKind(r))
		}
		s.put(jobDuration, r.Finished.Sub(r.Started).Seconds(), cluster, name)
		if r.Audit != nil {
			for _, verdict := range status.AuditVerdicts {
				s.put(auditChecks, float64(r.Audit.Count(verdict)), cluster, verdict)
			}
		}
	}
}
