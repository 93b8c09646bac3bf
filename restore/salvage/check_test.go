package salvage

import (
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestRecordsAreCheckedAgainstEachOther(t *testing.T) {
	const inconsistent, incomplete = "is inconsistent with earlier revisions", "the db is incomplete"
	for _, test := range []struct {
		name         string
		script       script
		disk         disk
		missing, err string
	}{
		{"every kind of write", "a=1 b=1 a=2 -b b=2 a=3+c=1 -a..c", "", "", ""},
		{"a new cluster", "", "v3.6", "", ""},
		{"a revision bump", "a=1 bump:100 a=2", "", "", ""},

		{"a skipped revision", "a=1 b=1 c=1 d=1", "drop:3", "2-4", "revisions 3 to 3 are missing"},
		{"a skipped first revision", "a=1 b=1", "drop:2", "1-3", "revisions 2 to 2 are missing"},
		{"a transaction without its first write", "a=1 b=1+c=1", "drop:3.0", "2-3", "revisions 3 to 3 are missing"},
		{"a transaction without its second write", "a=1+b=1+c=1", "drop:2.1", "2", "revisions 2 to 2 are missing"},
		{"the first of two findings is reported", eightPuts, "drop:3 drop:8", "2-4 7-9", "revisions 3 to 3 are missing"},

		{"a lost page", "a=1 b=1 a=2 b=2 a=3 b=3 c=1 d=1", "lose:4", "3-5", ""},
		{"a lost last page", eightPuts, "lose:9", "5-end", ""},
		{"a deletion on a lost page", "a=1 b=1 -a c=1 a=2 d=1 e=1 f=1", "lose:4", "3-5", ""},
		{"a lost page before both versions", "a=1 b=1 c=1 d=1 e=1 f=1 f=2 g=1", "lose:4 version:8=3", "3-5 7-8", inconsistent},
		{"a lost page after both versions", "a=1 a=2 c=1 d=1 e=1 f=1 g=1 h=1", "lose:9 version:3=3", "2-3 5-end", inconsistent},
		{"a lost page before the key was created again", "a=1 b=1 c=1 d=1 e=1 a=2 f=1 g=1", "lose:4 created:7=6", "2-7", inconsistent},

		{"a first version that was created earlier", "a=1 b=1", "created:3=2", "3", inconsistent},
		{"a skipped version", "a=1 b=1 a=2", "version:4=3", "2-4", inconsistent},
		{"an update with another creation", "a=1 b=1 a=2", "created:4=3", "2-4", inconsistent},
		{"a creation of a key that exists", "a=1 b=1 a=2", "version:4=1 created:4=4", "2-4", inconsistent},
		{"an update of an unknown key", "a=1 b=1", "version:3=2 created:3=2", "1-3", inconsistent},
		{"an update of a deleted key", "a=1 -a a=2", "version:4=2 created:4=2", "3-4", inconsistent},
		{"a deletion of an unknown key", "a=1 b=1 -a compact:3", "drop:2", "1-4", inconsistent},

		{"compacted revisions", "a=1 a=2 b=1 b=2 c=1 c=2 a=3 compact:7", "", "", ""},
		{"a deletion at the compaction", "a=1 -a b=1 compact:3", "", "", ""},
		{"an unfinished compaction", "a=1 a=2 -a b=1 c=1", "scheduled:5 drop:2", "", ""},
		{"two versions before a compaction", "a=1 a=2 b=1 c=1", "compacted:5", "1-5", inconsistent},
		{"a deletion before a compaction", "a=1 -a b=1", "drop:2 compacted:4", "1-4", inconsistent},

		{"Kubernetes data that ends before its compaction", "a=1 b=plain", "compacted:4", "1-end", incomplete},
		{"a db of etcd 3.6 that ends before its compaction", "a=plain", "compacted:4 v3.6", "1-end", incomplete},
		{"an older etcd can compact the newest record", "a=plain", "compacted:4", "", ""},
		{"a compaction of a new cluster", "compact:1", "v3.6", "", ""},
		{"a compaction on a lost last page", eightPuts, "compacted:8 lose:9", "5-end", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := (test.disk + " no-wal").check(t, test.script)

			expect.Equal(t, "missing revisions", rangesText(c.missing), test.missing)
			expectError(t, c.err, test.err)
		})
	}
}

func TestValuesWithoutASecondCopyAreCounted(t *testing.T) {
	for _, test := range []struct {
		disk                 disk
		unverified, suspects int
	}{
		{"", 0, 0},
		{"from:4", 1, 0},
		{"no-wal", 2, 0},
		{"no-wal zero:11", 2, 1},
		{"no-wal zero:11 snapshot", 0, 0},
		{"zero:11", 1, 0}, // the WAL repairs the value
	} {
		t.Run(string(test.disk), func(t *testing.T) {
			c := test.disk.check(t, "a=1 bump:10 b=1 -a")

			expect.Equal(t, "unverified values", c.unverified, test.unverified)
			expect.Equal(t, "values that look damaged", len(c.suspects), test.suspects)
		})
	}
}
