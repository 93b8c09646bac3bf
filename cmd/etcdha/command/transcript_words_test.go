package command

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// told has the words that the transcripts contain for each reason of a refusal and for each code of a
// finding.
var told = map[string]string{
	// Reasons, quorum.Reason.
	"NotALearner":   untold("member promote of a voter has nothing to do, and is not refused"),
	"NotAChange":    untold("no command requests it"),
	"NoSuchMember":  untold("an unknown name is a usage error, which comes first"),
	"AlreadyLeader": untold("member move-leader to the leader has nothing to do"),
	"IsLeader":      untold("a plan moves the leader before it removes it"),
	"NoLeader":      untold("without a leader there is no quorum, which is reported first"),
	"NotAVoter":     "it is a learner, which cannot lead",
	"NoQuorum":      "voters is unknown (quorum is",
	"PendingMember": "is still a learner",
	"CorruptLeader": "has corrupt data and would copy it to the new member",
	"VoterDown":     "add a learner: the voter m2 does not answer",
	"NotStarted":    "its etcd has never started",
	"NotAnswering":  "it does not answer",
	"NotCaughtUp":   "it has not caught up with the leader",
	"CorruptMember": "its data is corrupt",
	"LastVoter":     "it is the only voter",
	"LosesQuorum":   "would be left with 1 healthy, quorum is 2",

	// Codes of findings.
	"alarm-nospace":          "has reached its quota",
	"alarm-corrupt":          "differs from the majority",
	"bug-promotion":          "which can forget a promotion",
	"bug-update":             "which turns a learner into a voter",
	"bug-upgrade":            "is not guaranteed to work together with 3.7",
	"bug-zombies":            "which can bring back removed members",
	"client-url-loopback":    "which works only on the member's own host",
	"client-url-unresolved":  "which does not resolve on this host",
	"client-url-unspecified": "which is not an address that they can connect to",
	"clock-skew":             "the clock on m2 is ahead",
	"db-fragmented":          "of which 100 MiB are in use",
	"db-near-quota":          "(quota 2.0 GiB)",
	"even-voters":            "note  4 voters can lose 1",
	"ghost":                  "but is no longer a member",
	"hash-differs":           "members have different data at revision",
	"hash-missing":           "was not compared",
	"hash-not-comparable":    untold("the cluster in memory compacts all its members at once"),
	"histories-differ":       untold("the members in memory have the same data"),
	"leader-unreachable":     "is the leader, but is unreachable from this host",
	"learner-ready":          "has caught up, but is still a learner",
	"lists-differ":           "has a different member list",
	"member-behind":          "m3 is behind by 4711 raft log entries",
	"member-cut-off":         "is responding, but cannot reach the leader",
	"member-down":            "m2 does not answer: https://",
	"member-error":           untold("the cluster in memory has no other error than a missing leader"),
	"member-moved":           "but other members still use its peer URL",
	"never-started":          "but has never started",
	"other-cluster":          "belongs to another cluster",
	"peer-url-closed":        untold("restart.txtar shows it with real ports"),
	"quorum-at-limit":        "One more failure will stop the cluster",
	"quorum-lost":            "voters can reach each other",
	"quorum-no-leader":       "a majority of the voters answers, but has no leader yet",
	"quorum-not-seen":        "the cluster has quorum, but only",
	"settings-differ":        "m3 is running with --quota-backend-bytes=2147483648, but other members use",
	"two-clusters":           untold("the cluster in memory is a single cluster"),
	"version-old":            "- e2e/nodes.TestEtcd34 shows it with a real etcd 3.4",
	"version-skew":           "more than one minor version apart",
	"wrong-member":           "cannot be reached: its client URL",
	"zone-quorum":            "fails, quorum is lost",

	"apiservers-use-few":       needsHosts,
	"change-unfinished":        needsHosts,
	"data-lost":                needsHosts,
	"endpoint-stale":           needsHosts,
	"force-new-cluster":        needsHosts,
	"host-left":                needsHosts,
	"peer-certificate-invalid": needsHosts,
	"recovery-unfinished":      needsHosts,
	"restart-unfinished":       needsHosts,
	"rewiring-unfinished":      needsHosts,
	"withdrawn":                needsHosts,
}

var needsHosts = untold("it depends on hosts, keys or stores, and has tests of its own")

// untold gives the reason why no transcript has a word.
func untold(why string) string { return "-" + why }

// Each reason of a refusal and each finding is printed by a transcript, or has an entry that says why not.
func TestTranscriptsHaveAllFindings(t *testing.T) {
	var stories strings.Builder
	files, err := filepath.Glob("testdata/member/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		stories.Write(data)
	}

	known := append(reasons(t, "../../../membership/quorum/refusal.go"), codes(t, "../../../internal/finding/codes.go")...)
	if len(known) < len(told) {
		t.Errorf("%d reasons and codes, and %d entries", len(known), len(told))
	}

	for _, name := range known {
		words, listed := told[name]
		switch {
		case !listed:
			t.Errorf("%s has no entry: add a transcript that prints it, or say why there is none", name)
		case strings.HasPrefix(words, "-"):
		case !strings.Contains(stories.String(), words):
			t.Errorf("%s: no transcript contains %q", name, words)
		}
	}
}

// reasons returns the constants of type Reason in a file.
func reasons(t *testing.T, file string) []string {
	var names []string
	ast.Inspect(parse(t, file), func(n ast.Node) bool {
		if spec, ok := n.(*ast.ValueSpec); ok {
			if kind, ok := spec.Type.(*ast.Ident); ok && kind.Name == "Reason" {
				names = append(names, spec.Names[0].Name)
			}
		}
		return true
	})
	return names
}

// codes returns the codes of the findings, without the prefixes of their families.
func codes(t *testing.T, file string) []string {
	return slices.DeleteFunc(literals(t, parse(t, file)), func(code string) bool { return strings.HasSuffix(code, "-") })
}

func literals(t *testing.T, e ast.Node) []string {
	var found []string
	ast.Inspect(e, func(n ast.Node) bool {
		if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
			text, err := strconv.Unquote(lit.Value)
			if err != nil {
				t.Fatal(err)
			}
			found = append(found, text)
		}
		return true
	})
	return found
}

func parse(t *testing.T, file string) *ast.File {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return f
}
