package status

import (
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/text"
)

// Mismatch says how a backup's encryption or signature differs from the configuration.
type Mismatch int

// The mismatches. A backup that has several gets the last of them.
const (
	AsConfigured Mismatch = iota
	OtherRecipients
	Unsigned // also for a signature that no verify key accepts
	Unencrypted
)

// String returns a phrase that follows "the backup is".
func (m Mismatch) String() string {
	return [...]string{
		AsConfigured:    "encrypted and signed as configured",
		OtherRecipients: "not encrypted to exactly the configured keys",
		Unsigned:        "not signed with a configured key",
		Unencrypted:     "not encrypted",
	}[m]
}

const (
	// writerMemory is how long another writer counts as active after its last backup. It outlasts the pause of a daily job.
	writerMemory = day + time.Hour

	// maxNamed limits the number of backups in a hint.
	maxNamed = 24
)

var stopWriterHint = advice.Prose("stop the program that saves such backups, such as an old CronJob, or give it this configuration")

// checkMismatches adds a warning for each store whose newest backup is not encrypted and signed as configured, or to which
// another writer keeps saving such backups.
func (j *judgement) checkMismatches() {
	for i := range j.Stores {
		s := &j.Stores[i]
		all := j.written(s)

		if others := j.ofOtherWriter(s); len(others) > 0 {
			j.addMismatch(s, others[len(others)-1], advice.Lines(stopWriterHint, s.replaceHint(others)))
			j.setKind(ReasonOtherWriter)
		} else if len(all) > 0 && all[len(all)-1].Mismatch != AsConfigured {
			j.addMismatch(s, all[len(all)-1], advice.Hintf("take a backup with the configured keys: %s\n"+
				"unless you have just changed the keys, also %s", saveSnapshot, stopWriterHint))
		}
	}
}

func (j *judgement) addMismatch(s *Store, b Backup, hint advice.Hint) {
	j.add(Warning, hint, "backup %s in the store %s is %s: it was saved %s", b.ID, s.Name, b.Mismatch, b.Writer)
	j.setBrief("a backup is " + b.Mismatch.String())
}

// written returns the ordinary backups of the running cluster in a store, oldest first. It includes [Store.Refused].
func (c *Cluster) written(s *Store) []Backup {
	all := slices.DeleteFunc(slices.Concat(s.Backups, s.Refused), func(b Backup) bool {
		return b.Emergency || !c.hasLineageOf(&b) || duration.IsFuture(b.Started, s.Read)
	})
	slices.SortStableFunc(all, func(a, b Backup) int { return a.Started.Compare(b.Started) })
	return all
}

// ofOtherWriter returns the backups that a writer with another configuration has saved since the first backup with this
// configuration, oldest first. It returns nil if that writer seems to have stopped.
//
// A newer backup with the right keys does not clear the result, because the verdict would flap while two writers take turns.
func (j *judgement) ofOtherWriter(s *Store) (others []Backup) {
	all := j.written(s)
	first := slices.IndexFunc(all, func(b Backup) bool { return b.Mismatch == AsConfigured })
	if first < 0 {
		return nil
	}

	turns := 0 // how often the other writer has recently followed this one
	for i := first + 1; i < len(all); i++ {
		if all[i].Mismatch == AsConfigured {
			continue
		}
		others = append(others, all[i])
		if all[i-1].Mismatch == AsConfigured && j.now.Sub(all[i].Started) <= 2*writerMemory {
			turns++
		}
	}
	if len(others) == 0 {
		return nil
	}

	last := others[len(others)-1]
	// One turn with other recipients is normal: the hosts get new keys one after the other, and a key may be added and removed again.
	isKeyChange := last.Mismatch == OtherRecipients && turns < 2
	// No prune removes a refused backup, so it is reported until the user does.
	isOver := j.now.Sub(last.Started) > writerMemory && !s.refuses(last)
	if isKeyChange || isOver {
		return nil
	}
	return others
}

func (s *Store) refuses(b Backup) bool {
	return slices.ContainsFunc(s.Refused, func(refused Backup) bool { return refused.ID == b.ID })
}

// countUnexplained returns the number of unreadable entries in a store that [judgement.checkMismatches] does not report.
func (j *judgement) countUnexplained(s *Store) int {
	refused := slices.DeleteFunc(j.ofOtherWriter(s), func(b Backup) bool { return !s.refuses(b) })
	return s.Unread - len(refused)
}

// isNewestRefused reports whether another writer has saved a store's newest backup without a valid signature.
func (j *judgement) isNewestRefused() bool {
	return slices.ContainsFunc(j.Stores, func(s Store) bool {
		all := j.written(&s)
		return len(j.ofOtherWriter(&s)) > 0 && s.refuses(all[len(all)-1])
	})
}

// replaceHint returns a hint with the line that deletes backups. A backup can be deleted only after a newer one is verified.
func (s *Store) replaceHint(backups []Backup) advice.Hint {
	var ids []string
	for _, b := range backups[max(len(backups)-maxNamed, 0):] {
		ids = append(ids, text.Quote(b.ID))
	}

	store := " --store " + text.Quote(s.URL)
	remove := advice.Commandf("etcdha snapshot delete $id%s", store)
	if slices.ContainsFunc(backups, s.refuses) {
		remove += " --verify-key none"
	}

	replace := advice.Commandf("etcdha snapshot save && etcdha snapshot verify latest%s && (for id in %s; do %s || exit; done)",
		store, strings.Join(ids, " "), remove)
	return advice.Hintf("then replace its %s: %s", english.PluralWord(len(backups), "backup", ""), replace)
}
