package restorecmd

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// salvaged is a salvage plan and, if a snapshot was made, its result.
type salvaged struct {
	*salvage.Plan
	result *salvage.Result // may be nil

	// at is when the last certain revision was written, or zero if that is unknown.
	at time.Time
}

// newSalvaged combines a plan and its result. If writes after some revision may be missing, it estimates when that
// revision was written, from the Kubernetes Leases in the snapshot file.
func newSalvaged(ctx context.Context, plan *salvage.Plan, result *salvage.Result, file string) salvaged {
	s := salvaged{Plan: plan, result: result}
	if result == nil || plan.Verdict != salvage.Prefix {
		return s
	}

	_ = dbfile.View(file, func(db *dbfile.File) error { // without Leases, the time stays unknown
		timeline, err := objects.ReadTimeline(ctx, db, nil)
		if err == nil {
			s.at, _ = timeline.Time(result.Certain)
		}
		return err
	})
	return s
}

// print prints what is damaged, what was used, and the verdict.
func (s salvaged) print(w io.Writer) {
	s.printDamage(w)

	tab := console.NewColumns(w)
	console.PrintRow(tab, "MEMBER", "LAST ENTRY", "TERM", "WRITTEN", "DIRECTORY")
	for _, m := range s.Members {
		written := "-"
		if !m.Written.IsZero() {
			written = m.Written.UTC().Format(time.DateTime)
		}
		console.PrintRow(tab, nameOf(m), m.Last.Index, m.Last.Term, written, m.Dir)
	}
	_ = tab.Flush()

	printList(w, "Used", s.Sources)
	printList(w, "Not used, because the data may come from a different cluster history", s.Ignored)
	s.printVerdict(w)

	if s.HasV2Keys() {
		fmt.Fprintf(w, "%s: this etcd has v2 keys, which snapshots cannot contain. Keep the data directories\n",
			console.Paint(w, console.Yellow, "Keys of the v2 API are left out"))
	}
	for _, m := range s.Strangers {
		console.Printf(w, "The member in %s is not listed in the raft log in %s, or its own log contradicts that log. "+
			"If a member was removed or was started with --force-new-cluster, run the command again without its directory\n",
			m.Dir, s.Members[0].Dir)
	}

	if s.result != nil {
		printSalvageResult(w, s.result)
	}
	if s.Unverified > 0 {
		fmt.Fprintf(w,
			"  %s could not be checked for corruption, because there is no second copy to compare with. "+
				"To provide one, add another member's directory or a backup\n",
			english.Plural(s.Unverified, "value", ""))
	}

	printList(w, "These values look damaged, and are left out", s.Doubtful)
	printList(w, "The damage is known to affect these keys; compare them with a backup or with your manifests", s.Guessed)
}

func (s salvaged) printDamage(w io.Writer) {
	var all []salvage.Damage
	for _, m := range s.Members {
		all = append(all, m.Damage...)
	}
	if len(all) == 0 {
		return
	}

	fmt.Fprintln(w, "Damaged:")
	for _, d := range all {
		console.Printf(w, "  %s: %s\n", d.File, d.Err.Error())
		if d.Etcd != "" {
			console.Printf(w, "    etcd typically says %s\n", d.Etcd)
		}
	}
	fmt.Fprintln(w)
}

func (s salvaged) printVerdict(w io.Writer) {
	voters := fmt.Sprintf("these directories contain the newest raft log entries of %d of %d voters", s.Survivors, s.Voters)
	switch s.Verdict {
	case salvage.Complete:
		colour := console.Green
		if s.Unverified > 0 {
			colour = console.Yellow
		}
		headline := console.Paint(w, colour, "Every acknowledged write can be recovered"+s.reservation("but"))
		fmt.Fprintf(w, "\n%s: %s.\nHowever, if a directory was copied while its etcd was running, keys may be missing\n",
			headline, voters)
	case salvage.Prefix:
		if s.Survivors > s.Voters/2 {
			voters = "the raft logs have a gap, or do not match the db"
		}
		headline := console.Paint(w, console.Yellow, "Everything up to "+s.end()+" can be recovered"+s.reservation("but"))
		fmt.Fprintf(w, "\n%s. Later writes may be missing: %s\n", headline, voters)
		if s.LaterData {
			fmt.Fprintln(w,
				"More writes were found after a gap. To include them, use restore salvage --accept-missing; the result may be inconsistent")
		}
	case salvage.Partial:
		if s.OtherKeys.IsExact() {
			s.printDoubt(w)
			return
		}
		headline := console.Paint(w, console.Red, "Revisions are missing")
		fmt.Fprintf(w, "\n%s: objects may be outdated or missing, and deleted objects may reappear%s\n", headline, s.reservation("and"))
		fmt.Fprintf(w, "  missing: %s\n", missingRevisions(s.Plan))
		if s.SettingsLost {
			fmt.Fprintln(w, "  etcd's users, roles and alarms are lost, so authentication is disabled")
		}
	case salvage.Lost: // reported by the plan's error
	}
}

// printDoubt prints the verdict for a salvage whose only loss is some values that look damaged.
func (s salvaged) printDoubt(w io.Writer) {
	others := "All acknowledged writes to the other keys can be recovered"
	if s.OtherKeys != salvage.Complete {
		others = "The other keys may be missing the newest writes"
	}
	lost := console.Paint(w, console.Red, english.Plural(len(s.Doubtful), "object", "")+" cannot be recovered")
	fmt.Fprintf(w, "\n%s: the stored data looks damaged, and no second copy was found. %s%s\n", lost, others, s.reservation("but"))
}

// reservation returns a caveat for the headline if some values could not be compared with a second copy.
func (s salvaged) reservation(conjunction string) string {
	if s.Unverified == 0 {
		return ""
	}
	return fmt.Sprintf(", %s %s could not be compared with a second copy", conjunction, english.Plural(s.Unverified, "value", ""))
}

// end describes the point up to which the salvaged data is complete.
func (s salvaged) end() string {
	switch {
	case s.result == nil && s.Entries > 0:
		return fmt.Sprintf("entry %d of the raft log", s.Last.Index)
	case s.result == nil:
		return fmt.Sprintf("revision %d", s.Revision)
	case s.at.IsZero():
		return fmt.Sprintf("revision %d", s.result.Certain)
	}
	return fmt.Sprintf("revision %d, at %s,", s.result.Certain, s.at.UTC().Format(time.RFC3339))
}

// maxListed is the maximum number of items in a printed list. The JSON output is not truncated.
const maxListed = 20

// missingRevisions lists the revisions that a partial salvage lacks. For any other verdict, it returns "".
func missingRevisions(plan *salvage.Plan) string {
	if plan.Verdict != salvage.Partial {
		return ""
	}

	var parts []string
	for i, r := range plan.Missing {
		if i == maxListed {
			parts = append(parts, fmt.Sprintf("more up to %d", plan.Missing[len(plan.Missing)-1].Last))
			break
		}
		parts = append(parts, fmt.Sprintf("%d to %d", r.First, r.Last))
	}
	if plan.OtherKeys != salvage.Complete {
		parts = append(parts, fmt.Sprintf("possibly some after %d", plan.Revision))
	}
	return strings.Join(parts, ", ")
}

func printList(w io.Writer, title string, items []string) {
	if len(items) > 0 {
		fmt.Fprintf(w, "\n%s:\n", title)
	}
	for i, item := range items {
		if i == maxListed {
			fmt.Fprintf(w, "  and %d more; restore salvage -w json lists them\n", len(items)-i)
			break
		}
		console.Printf(w, "  %s\n", item)
	}
}

func printSalvageResult(w io.Writer, result *salvage.Result) {
	fmt.Fprintf(w, "  %s: revision %d, %s\n", console.Size(result.Report.TotalSize), result.Report.Revision,
		english.Plural(int(result.Report.TotalKeys), "key", ""))
	if result.Unconfirmed > 0 {
		fmt.Fprintf(w, "  includes %s that may never have been acknowledged to a client\n",
			english.Plural(result.Unconfirmed, "entry", "entries"))
	}
	if result.Refused > 0 {
		fmt.Fprintf(w, "  %s\n", console.Paint(w, console.Yellow, english.Plural(result.Refused,
			"request",
			"")+" skipped because the etcd user lacked permission. If the cluster ran etcd before 3.5.36 or 3.6.11, "+
			"it may have accepted such requests, and their writes are then missing from the salvaged data"))
	}
	if result.OverQuota > 0 {
		fmt.Fprintf(w, "  %s\n", console.Paint(w, console.Yellow, "includes "+english.Plural(result.OverQuota, "nested transaction",
			"")+" that arrived while the db was over its quota; "+
			"etcd before 3.5.33, 3.6.14 and 3.7.1 accepts such transactions, but later versions refuse them"))
	}
}

// nameOf returns the name of a member, or its id if no db has the name.
func nameOf(m *salvage.Member) string {
	if m.Member == 0 {
		return "unknown"
	}
	if m.Name == "" {
		return fmt.Sprintf("%x", m.Member)
	}
	return m.Name
}
