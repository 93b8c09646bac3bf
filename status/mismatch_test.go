package status_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

// withWrites returns a cluster whose only store has a backup for each letter, the newest last: "." is as configured, "k" has other
// keys, "p" is plain, and "u" is refused as unsigned.
func withWrites(letters string, interval time.Duration) status.Cluster {
	c := statustest.Healthy("prod")
	c.Stores = c.Stores[:1]
	s := &c.Stores[0]

	template := *s.Latest(status.Rehearsed)
	mismatches := map[rune]status.Mismatch{'k': status.OtherRecipients, 'p': status.Unencrypted, 'u': status.Unsigned}
	s.Backups = nil
	for i, letter := range letters {
		b := template
		b.ID = fmt.Sprint("b", i)
		b.Started = statustest.Now.Add(-time.Minute - time.Duration(len(letters)-1-i)*interval)
		b.Mismatch = mismatches[letter]
		b.Writer = "on job-7 by etcdha v1"

		if letter == 'u' {
			s.Refused = append(s.Refused, b)
			s.Unread++
		} else {
			s.Backups = append(s.Backups, b)
		}
	}
	return c
}

func TestBackupsThatDifferFromTheConfiguration(t *testing.T) {
	const saved = ": it was saved on job-7 by etcdha v1"
	for _, test := range []struct {
		story, writes string
		interval      time.Duration
		text, deletes string
	}{
		{"init on an old store", "ppp.", time.Hour, "", ""},
		{"keys were just configured", "ppp", time.Hour, "backup b2 in the store s3 is not encrypted" + saved, ""},
		{"keys were just changed", "kk", time.Hour, "backup b1 in the store s3 is not encrypted to exactly the configured keys" + saved, ""},
		{"the first backup with new keys", "kk.", time.Hour, "", ""},
		{"one host got the new keys late", "kk.k.", time.Minute, "", ""},
		{"a key was removed again, twice", ".k....kkk.", 12 * time.Hour, "", ""},
		{"a CronJob goes on", "pp.p", time.Hour, "backup b3 in the store s3 is not encrypted" + saved, "b3"},
		{"it takes turns with the daemon", "pp.p.p.", time.Hour, "backup b5 in the store s3 is not encrypted" + saved, "b3 b5"},
		{"it runs once a day", ".p....", 6 * time.Hour, "backup b1 in the store s3 is not encrypted" + saved, "b1"},
		{"it has stopped", ".p.....", 6 * time.Hour, "", ""},
		{"it has other keys", ".k.k.", time.Hour,
			"backup b3 in the store s3 is not encrypted to exactly the configured keys" + saved, "b1 b3"},
		{"it does not sign", ".u.....", 24 * time.Hour, "backup b1 in the store s3 is not signed with a configured key" + saved, "b1"},
	} {
		t.Run(test.story, func(t *testing.T) {
			v := status.Judge(withWrites(test.writes, test.interval), statustest.Now)
			if test.text == "" {
				expect.Equal(t, "number of reasons", len(v.Reasons), 0)
				return
			}
			if len(v.Reasons) != 1 || v.Level != status.Warning {
				t.Fatalf("got %+v, want one warning", v.Reasons)
			}

			r := v.Reasons[0]
			expect.Equal(t, "text", r.Text, test.text)
			expect.Contains(t, r.Hint, "etcdha snapshot save")
			expect.Equal(t, "is of another writer", r.Kind == status.ReasonOtherWriter, test.deletes != "")
			expect.Equal(t, "the hint deletes", strings.Contains(r.Hint.Text, "for id in "+test.deletes+";"), test.deletes != "")
		})
	}
}

// Whatever the order of two writers, the level stays the same from the first unprotected backup on.
func TestTwoWritersDoNotFlap(t *testing.T) {
	const length = 8
	for _, other := range []string{"p", "u"} {
		for order := range 1 << length {
			writes := "." + other + strings.NewReplacer("0", ".", "1", other).Replace(fmt.Sprintf("%0*b", length, order))
			c := withWrites(writes, time.Minute)
			if strings.HasSuffix(writes, "u") {
				c.Restore.Err = "the newest backup cannot be read: manifest is not signed"
				c.Restore.IsUnsigned = true
			}

			if v := status.Judge(c, statustest.Now); v.Level != status.Warning || v.Reasons[0].Kind != status.ReasonOtherWriter {
				t.Fatalf("after %s, the reasons are %+v", writes, v.Reasons)
			}
		}
	}
}

func TestBackupsOfAnotherClusterAreNotOfferedForDeletion(t *testing.T) {
	c := withWrites("..u", time.Minute)
	c.Stores[0].Refused[0].Lineage = "1234-0a1b2c3d"
	expect.Equal(t, "headline", status.Judge(c, statustest.Now).Headline, "1 entry in the store s3 cannot be read")
}
