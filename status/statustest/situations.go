package statustest

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// Situation is a problem of an otherwise healthy cluster.
type Situation struct {
	Name  string
	Level status.Level
	Words string // a part of the reason that is reported
	Do    func(*status.Cluster)
}

// Cluster returns a cluster in the situation.
func (s Situation) Cluster(name string) status.Cluster {
	c := Healthy(name)
	s.Do(&c)
	return c
}

// Situations has the healthy cluster, followed by every problem that has to be reported.
var Situations = []Situation{
	{"healthy", status.Safe, "can restore to 21 minutes ago", func(*status.Cluster) {}},
	{"fresh start", status.Warning, "not been checked yet", func(c *status.Cluster) {
		*c = status.Cluster{Name: c.Name, Since: Now.Add(-time.Second),
			Jobs:        []status.Job{{Name: jobname.Snapshot, Schedule: "0 * * * *", Next: Now.Add(time.Second)}},
			Observation: status.Observation{Stores: []status.Store{{Name: "s3", URL: "s3://backups/etcd"}}}}
	}},
	{"no backup", status.Danger, "there is no backup", func(c *status.Cluster) {
		eachStore(c, func(s *status.Store) { s.Backups = nil })
	}},
	{"wrong identity", status.Danger, "this host cannot verify or restore any backup",
		func(c *status.Cluster) { c.KeyErr = "no key in identityFiles can decrypt the backups" }},
	{"not reached", status.Warning, "has just failed to answer: store s3: timeout", func(c *status.Cluster) {
		c.Unreached = "store s3: timeout"
	}},
	{"newest withheld", status.Warning, "the newest backup in s3 cannot be read: access denied", func(c *status.Cluster) {
		c.Stores[0].Withheld = status.Withheld{ID: "newest", Err: "access denied", Since: c.Stores[0].Read}
	}},
	{"newest long withheld", status.Danger, "the newest backup in s3 cannot be read", func(c *status.Cluster) {
		eachStore(c, func(s *status.Store) {
			s.Withheld = status.Withheld{ID: "newest", Err: "access denied", Since: s.Read.Add(-time.Minute)}
		})
	}},
	{"overdue", status.Danger, "the backup is overdue: the newest one is 9 hours old", func(c *status.Cluster) {
		eachStore(c, func(s *status.Store) { s.Backups = s.Backups[:len(s.Backups)-9] })
		failed(c.Job(jobname.Snapshot), "other", "connect to m1: connection refused", "is etcd running?")
	}},
	{"never proven", status.Warning, "no backup was ever rehearsed", func(c *status.Cluster) {
		eachBackup(c, func(b *status.Backup) {
			b.Rung, b.Verified, b.Rehearsed, b.Rehearsal = status.Listed, time.Time{}, time.Time{}, nil
		})
	}},
	{"nothing proves", status.Warning, "no backup has been re-verified since it was stored", func(c *status.Cluster) {
		eachBackup(c, func(b *status.Backup) {
			b.Rung, b.Verified, b.Rehearsed, b.Rehearsal = status.Listed, time.Time{}, time.Time{}, nil
		})
		c.Jobs = slices.DeleteFunc(c.Jobs, func(j status.Job) bool { return j.Name == jobname.Verify || j.Name == jobname.Rehearse })
	}},
	{"proven long ago", status.Warning, "no backup has been re-verified in the last 40 days", func(c *status.Cluster) {
		eachBackup(c, func(b *status.Backup) {
			b.Rung, b.Verified, b.Rehearsed = status.Verified, Now.Add(-40*day), time.Time{}
		})
		c.Jobs = slices.DeleteFunc(c.Jobs, func(j status.Job) bool { return j.Name == jobname.Verify || j.Name == jobname.Rehearse })
	}},
	{"rehearsal overdue", status.Warning, "rehearsed in the last 7 days", func(c *status.Cluster) {
		eachBackup(c, func(b *status.Backup) {
			if b.Rung == status.Rehearsed && Now.Sub(b.Started) < 7*day {
				b.Rung, b.Rehearsed, b.Rehearsal = status.Verified, time.Time{}, nil
			}
		})
	}},
	{"rehearsal failed", status.Danger, "the last rehearsal failed: keys: m2 has 41 keys less", func(c *status.Cluster) {
		failed(c.Job(jobname.Rehearse), "verification", "keys: m2 has 41 keys less than the snapshot", "compare it with the backup before it")
		eachStore(c, func(s *status.Store) {
			b := &s.Backups[len(s.Backups)-13]
			b.Rung, b.Rehearsal = status.Failed, Stages()[:7]
			b.Rehearsal[6].Verdict, b.Rehearsal[6].Detail = "mismatch", "m2 has 41 keys less than the snapshot"
		})
	}},
	{"key of Secrets missing", status.Danger, "a new host could not decrypt: the host files in the backup", func(c *status.Cluster) {
		b := c.Latest(status.Rehearsed)
		b.Encryption = status.Stage{
			Name: "encryption", Verdict: "not-comparable",
			Detail: "the host files in the backup do not contain encryption key aescbc:key2 (31 objects)", LacksKeys: true,
		}
		b.Rehearsal = append(b.Rehearsal, b.Encryption)
	}},
	{"rehearsed by hand since", status.Safe, "can restore to 21 minutes ago", func(c *status.Cluster) {
		failed(c.Job(jobname.Rehearse), "verification", "keys: m2 has 41 keys less than the snapshot", "compare it with the backup before it")
		eachStore(c, func(s *status.Store) {
			b := &s.Backups[len(s.Backups)-1]
			b.Rung, b.Rehearsed = status.Rehearsed, Now.Add(-time.Minute)
		})
	}},
	{"damaged", status.Danger, "1 backup was found damaged", func(c *status.Cluster) { c.Stores[0].Backups[7].Rung = status.Failed }},
	{"all damaged", status.Danger, "no backup can be restored", func(c *status.Cluster) {
		eachBackup(c, func(b *status.Backup) { b.Rung = status.Failed })
	}},
	{"member down", status.Warning, "etcd member m2 is down", func(c *status.Cluster) {
		c.Margin = 0
		c.Members[1].Healthy, c.Members[1].Err, c.Members[1].Lag = false, "connection refused", 0
		c.Members[1].DBSize, c.Members[1].DBInUse, c.Members[1].Quota, c.Members[1].Version = 0, 0, 0, ""
		c.Findings = []status.Finding{
			{Severity: "warning", Code: "quorum-at-limit", Involves: "m2",
				Text:   "etcd member m2 is down. One more failure will stop the cluster",
				Remedy: advice.Hintf("run on a host of the cluster: %s", advice.Command("etcdha recover"))},
			{Severity: "warning", Code: "member-down", Member: "m2", Text: "m2 does not answer: connection refused",
				Remedy: advice.Hintf("start it, or: %s", advice.ByHand.Replace("m2"))},
		}
	}},
	{"one voter", status.Safe, "stops if its only voter fails", func(c *status.Cluster) {
		c.Members, c.Margin = Members(1), 0
		c.Findings = []status.Finding{{Severity: "notice", Code: "quorum-at-limit", Text: "there is one voter: nothing is left if it fails",
			Remedy: advice.Hosts.Add(advice.NewHost).Hint()}}
	}},
	{"quorum lost", status.Danger, "saved an emergency backup from m1", func(c *status.Cluster) {
		c.Quorum, c.Margin, c.Members[0].Leader = false, -1, false
		c.Members[0].Healthy, c.Members[0].Err = false, "has no leader"
		for i := 1; i < 3; i++ {
			m := &c.Members[i]
			*m = status.Member{ID: m.ID, Name: m.Name, Zone: m.Zone, Err: "context deadline exceeded"}
		}
		saved := c.Stores[0].Backups[len(c.Stores[0].Backups)-1]
		saved.ID, saved.Emergency, saved.Started, saved.Rung = "20260731T141245Z-m1-emergency", true, Now.Add(-11*time.Minute), status.Listed
		saved.Finished = saved.Started.Add(7 * time.Second)
		eachStore(c, func(s *status.Store) { s.Backups = append(s.Backups, saved) })
		c.Emergency = &status.Emergency{Member: "m1", Since: Now.Add(-12 * time.Minute), Backup: saved.ID}
		c.Findings = []status.Finding{{Severity: "critical", Code: "quorum-lost", Member: "m1",
			Text: "quorum is lost: too few of 3 voters reach each other. These can be recovered from, newest first: m1 (term 7, index 912345)",
			Remedy: advice.Prose("1. save what the survivors have\n2. start the members that are down\n" +
				"3. if a majority is gone for good, restore")}}
		c.Troubles = append([]status.Trouble{{Time: Now.Add(-11 * time.Minute), What: "emergency",
			Err:  "m1 reports no leader for 60 s: its state was saved",
			Hint: advice.Prose("bring members back until a majority runs")}}, c.Troubles...)
	}},
	{"cut off", status.Danger, "m1 has had no leader for 12 minutes, and its data has not been backed up yet", func(c *status.Cluster) {
		c.Emergency = &status.Emergency{Member: "m1", Since: Now.Add(-12 * time.Minute)}
	}},
	{"two clusters", status.Danger, "https://10.0.0.13:2379 is of another cluster", func(c *status.Cluster) {
		c.Findings = []status.Finding{{Severity: "critical", Code: "other-cluster",
			Text:   "https://10.0.0.13:2379 is of another cluster, 8d1e2f3a4b5c6d7e",
			Remedy: advice.Prose("a member that began a cluster of its own has to be replaced")}}
	}},
	{"data lost", status.Danger, "the cluster has lost its data: m1 has revision 812, but backup", func(c *status.Cluster) {
		newest := c.Latest(status.Listed)
		c.Members, c.Margin, c.Revision = Members(1), 0, 812
		c.Lost = &status.Lost{Members: "m1", Revision: 812, Backup: newest.ID, Store: "s3", Had: newest.Revision}
	}},
	{"suspicious", status.Warning, "the newest backup in s3 is suspicious and is skipped", func(c *status.Cluster) {
		eachStore(c, func(s *status.Store) {
			s.Backups[len(s.Backups)-1].Suspicious = "has 74 keys and revision 900,000; " +
				"20260731T130000Z-r899000-9f3a had 31,204 and revision 899,000"
		})
	}},
	{"unreachable", status.Danger, "the members cannot be checked: dial 10.0.0.11:2379", func(c *status.Cluster) {
		c.Members, c.Quorum, c.Margin = nil, false, 0
		c.Err, c.Hint = "dial 10.0.0.11:2379: no route to host", advice.Prose("is the network of the members reachable from here?")
	}},
	{"stale", status.Danger, "the members were last checked 20 minutes ago", func(c *status.Cluster) {
		c.Observed = Now.Add(-20 * time.Minute)
		eachStore(c, func(s *status.Store) { s.Read = c.Observed })
	}},
	{"store stale", status.Warning, "the store s3 was last read 20 minutes ago", func(c *status.Cluster) {
		c.Stores[0].Read = Now.Add(-20 * time.Minute)
	}},
	{"store never read", status.Danger, "store local has not been read yet", func(c *status.Cluster) {
		c.Stores[1].Read,
			c.Stores[1].Backups = time.Time{}, nil
	}},
	{"store new", status.Safe, "can restore to 21 minutes ago", func(c *status.Cluster) {
		c.Stores[1].Backups, c.Since = nil, Now.Add(-30*time.Minute)
	}},
	{"nothing taken yet", status.Warning, "there is no backup yet", func(c *status.Cluster) {
		c.Since, c.Job(jobname.Snapshot).Last = Now.Add(-30*time.Minute), nil
		eachStore(c, func(s *status.Store) { s.Backups = nil })
	}},
	{"first backup failed", status.Danger, "there is no backup", func(c *status.Cluster) {
		c.Since = Now.Add(-30 * time.Minute)
		failed(c.Job(jobname.Snapshot), "other", "connect to m1: connection refused", "is etcd running?")
		eachStore(c, func(s *status.Store) { s.Backups = nil })
	}},
	{"created again", status.Danger, "this cluster has no backup yet", func(c *status.Cluster) { c.ID = "8d1e2f3a4b5c6d7e" }},
	{"job overdue", status.Warning, "defrag is overdue", func(c *status.Cluster) {
		j := c.Job(jobname.Defrag)
		j.Last.Slot = j.Expected.Add(-7 * day)
	}},
	{"verification failed", status.Danger, "verify-sample failed 2 hours ago: m2 is damaged", func(c *status.Cluster) {
		c.Job(jobname.VerifySample).Last.Finished = Now.Add(-2 * time.Hour)
		failed(c.Job(jobname.VerifySample), status.KindVerification, "m2 is damaged", "")
	}},
	{"foreign snapshots stopped", status.Danger, "the other backup tool has stopped taking snapshots", func(c *status.Cluster) {
		j := c.Job(jobname.VerifySample)
		j.Name, j.Last.Job = jobname.VerifyForeign, jobname.VerifyForeign
		failed(j, status.KindVerification, "the other backup tool has stopped taking snapshots", "")
	}},
	{"verification interrupted", status.Warning, "verify failed", func(c *status.Cluster) {
		failed(c.Job(jobname.Verify), "deadline", "the deadline of 24h has passed", "")
	}},
	{"one store down", status.Warning, "the store s3 cannot be read", func(c *status.Cluster) {
		c.Stores[0].Err, c.Stores[0].Hint = "list: 503 Service Unavailable", advice.Hint{}
	}},
	{"tampering", status.Danger, "in the store s3, 2 locked backups were deleted", func(c *status.Cluster) {
		c.Stores[0].Tampering = status.Tampering{Searched: true, Backups: 2, What: "2 locked backups were deleted"}
	}},
	{"credentials expire", status.Warning, "the credentials for store s3 expire in 5 days",
		func(c *status.Cluster) { c.Stores[0].Expires = Now.Add(5 * day) }},
	{"store behind", status.Danger, "the newest backups are not in the store local", func(c *status.Cluster) {
		c.Stores[1].Backups = c.Stores[1].Backups[:20]
	}},
	{"unread entry", status.Warning, "1 entry in the store s3 cannot be read", func(c *status.Cluster) { c.Stores[0].Unread = 1 }},
	{"new keys", status.Warning, "is not encrypted to exactly the configured keys: it was saved on node-a", func(c *status.Cluster) {
		eachBackup(c, func(b *status.Backup) { b.Mismatch, b.Writer = status.OtherRecipients, "on node-a by etcdha v0.9.0" })
	}},
	{"one disk", status.Warning, "one disk holds the only member and all backups", func(c *status.Cluster) {
		c.Members, c.Margin, c.EtcdDisks = Members(1), 0, []status.Disk{{Dir: "/var/lib/etcd"}}
		eachStore(c, func(s *status.Store) { s.SharesDiskWith = []string{"/var/lib/etcd"} })
	}},
	{"unguarded", status.Warning, "m1, m3 would start an empty cluster", func(c *status.Cluster) {
		c.Unguarded = []string{c.Members[2].ID, c.Members[0].ID, "a removed member"}
	}},
	{"all stores down", status.Danger, "no store can be read", func(c *status.Cluster) {
		eachStore(c, func(s *status.Store) { s.Err, s.Read = "list: access denied", Now.Add(-20*time.Minute) })
	}},
	{"all stores down for a moment", status.Warning, "no store can be read", func(c *status.Cluster) {
		eachStore(c, func(s *status.Store) { s.Err = "list: 503 Service Unavailable" })
	}},
	{"certificate near", status.Warning, `the certificate "server of m1" expires in 20 days`, func(c *status.Cluster) {
		c.Certificates[1].Expires = Now.Add(20 * day)
	}},
	{"certificate nearer", status.Danger, `the certificate "client" expires in 3 days`, func(c *status.Cluster) {
		c.Certificates[0].Expires = Now.Add(3 * day)
	}},
	{"certificate expired", status.Danger, `the certificate "client" has expired 5 hours ago`, func(c *status.Cluster) {
		c.Certificates[0].Expires = Now.Add(-5 * time.Hour)
	}},
	{"near quota", status.Warning, "the db on m3 uses 85 % of its quota",
		func(c *status.Cluster) { c.Members[2].DBSize = c.Members[2].Quota * 85 / 100 }},
	{"at quota", status.Danger, "the db on m3 uses 97 % of its quota",
		func(c *status.Cluster) { c.Members[2].DBSize = c.Members[2].Quota * 97 / 100 }},
	{"alarm", status.Danger, "there is an alarm: NOSPACE on m1", func(c *status.Cluster) { c.Alarms = []string{"NOSPACE on m1"} }},
	{"job failing", status.Warning, "prune failed 10 hours ago: list s3: access denied", func(c *status.Cluster) {
		failed(c.Job(jobname.Prune), "store", "list s3: access denied", "the key needs s3:ListBucket")
	}},
	{"audit failed", status.Warning, "audit failed 7 hours ago: kubelet on worker-2 uses https://10.0.0.11:6443", auditFailed},
	{"nobody active", status.Danger, "no daemon is running this cluster's jobs", func(c *status.Cluster) {
		c.Active, c.Here, c.Inactive = "", false, Now.Add(-3*time.Minute)
	}},
	{"handover", status.Safe, "can restore to 21 minutes ago", func(c *status.Cluster) {
		c.Active, c.Here, c.Inactive = "", false, Now.Add(-20*time.Second)
	}},
	{"nothing scheduled", status.Warning, "no backups are scheduled", func(c *status.Cluster) { c.Jobs = c.Jobs[1:] }},
	{"captured", status.Safe, "can restore to 1 second ago", captured},
	{"captured by another", status.Safe, "can restore to 4 minutes ago", func(c *status.Cluster) {
		captured(c)
		standby(c)
	}},
	{"capture behind", status.Warning, "the change log in store s3 is 9 minutes behind: cannot store revisions", func(c *status.Cluster) {
		captured(c)
		capturedUntil(c, Now.Add(-9*time.Minute))
		c.Captures[0].Err = "cannot store revisions 48212007 to 48212031: 503 Slow Down"
	}},
	{"capture of another behind", status.Warning, "the change log in store s3 is 5 minutes behind", func(c *status.Cluster) {
		captured(c)
		capturedUntil(c, Now.Add(-9*time.Minute))
		standby(c)
	}},
	{"capture refused", status.Warning, "changes are not captured in store s3: s3://backups/etcd locks its objects",
		func(c *status.Cluster) {
			captured(c)
			c.Stores[0].Log.Period, c.Stores[0].History = status.Period{}, History(c.Stores[0].Backups)
			c.Captures[0] = status.Capture{Store: "s3", Refused: true,
				Hint: advice.Prose("capture to a second store without a lock, which gets the backups as well"),
				Err:  "s3://backups/etcd locks its objects without keeping versions, so that segments could not be merged"}
		}},
	{"capture with a hole", status.Safe, "can restore to 1 second ago", captureWithAHole},
	{"changes damaged", status.Warning, "the change log in the store s3 is damaged", func(c *status.Cluster) {
		captureWithAHole(c)
		c.Stores[0].Log.Damage = "production/cdf818194e3a8c32-0a1b2c3d/log/000000104211 is missing in s3://backups/etcd"
	}},
	{"many members", status.Safe, "can lose 3 members", func(c *status.Cluster) {
		c.Members, c.Margin = Members(7), 3
		learner := Members(8)[7]
		learner.Learner, learner.Lag = true, 2_311_004
		c.Members = append(c.Members, learner)
		for i := range c.Members {
			c.Members[i].Zone = fmt.Sprintf("eu-central-1%c", 'a'+i%3)
		}
	}},
}

// In returns a cluster in the situation of that name.
func In(situation, cluster string) status.Cluster {
	i := slices.IndexFunc(Situations, func(s Situation) bool { return s.Name == situation })
	return Situations[i].Cluster(cluster)
}

// Many returns n clusters. Every seventh is in one of the situations.
func Many(n int) []status.Cluster {
	clusters := make([]status.Cluster, n)
	for i := range clusters {
		s := Situations[0]
		if i%7 == 3 {
			s = Situations[i/7%len(Situations)]
		}
		clusters[i] = s.Cluster(fmt.Sprintf("cluster-%03d", i))
	}
	return clusters
}

func eachStore(c *status.Cluster, do func(*status.Store)) {
	for i := range c.Stores {
		do(&c.Stores[i])
	}
}

func eachBackup(c *status.Cluster, do func(*status.Backup)) {
	eachStore(c, func(s *status.Store) {
		for i := range s.Backups {
			do(&s.Backups[i])
		}
	})
}

// failed sets the last run of a job to a failed one.
func failed(j *status.Job, kind, err, hint string) {
	j.Last.Passed, j.Last.Attempts, j.Last.Summary = false, 5, ""
	j.Last.Kind, j.Last.Error, j.Last.Hint = kind, err, hint
}
