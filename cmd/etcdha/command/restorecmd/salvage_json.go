package restorecmd

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdha/etcdha/restore/salvage"
)

// salvageOutput is the JSON output of restore salvage.
type salvageOutput struct {
	Complete  bool            `json:"complete"` // every acknowledged write can be recovered
	Voters    int             `json:"voters"`
	Survivors int             `json:"survivors"` // voters with an intact log
	Members   []salvageMember `json:"members"`   // sorted by Raft log, newest first
	Snapshot  *salvagedFile   `json:"snapshot,omitempty"`

	Verdict    salvage.Verdict `json:"verdict"`
	Sources    []string        `json:"sources,omitempty"`
	Unverified int             `json:"unverified"`         // number of values that have no second copy to compare with
	Doubtful   []string        `json:"doubtful,omitempty"` // keys that were omitted because their values look damaged
	Missing    [][2]int64      `json:"missing,omitempty"`  // ranges of missing revisions, as first and last
	Affected   []string        `json:"affected,omitempty"` // keys that the damage is known to affect
	V2Keys     bool            `json:"v2Keys,omitempty"`   // etcd has keys of its v2 API, which no snapshot contains

	NewestBackup *comparedBackup `json:"newestBackup,omitempty"`
}

type salvageMember struct {
	ID        string    `json:"id"` // in hex
	Name      string    `json:"name,omitempty"`
	Directory string    `json:"directory"`
	Term      uint64    `json:"term"` // Raft term of the last log entry
	Index     uint64    `json:"index"`
	Written   time.Time `json:"written"`
	Damage    string    `json:"damage,omitempty"`
}

type salvagedFile struct {
	Revision        int64 `json:"revision"`
	CertainRevision int64 `json:"certainRevision"` // writes after this revision may be missing, unless the salvage is complete
	Entries         int   `json:"entries"`         // number of Raft log entries applied
	Unconfirmed     int   `json:"unconfirmed"`     // applied entries that may never have been acknowledged
	// Refused counts the logged requests that were not applied because their user lacked a permission. Older etcd versions may
	// have accepted these requests.
	Refused int `json:"refused"`
	// OverQuota counts the nested transactions that were applied although the db had reached its quota. Only older etcd
	// versions apply such transactions.
	OverQuota int `json:"overQuota"`

	CertainTime time.Time `json:"certainTime,omitzero"`
}

func (s salvaged) output() salvageOutput {
	out := salvageOutput{
		Complete: s.Complete, Voters: s.Voters, Survivors: s.Survivors,
		Verdict: s.Verdict, Sources: s.Sources, Unverified: s.Unverified, Doubtful: s.Doubtful, Affected: s.Guessed,
		V2Keys: s.HasV2Keys(),
	}

	for _, r := range s.Missing {
		out.Missing = append(out.Missing, [2]int64{r.First, r.Last})
	}
	for _, m := range s.Members {
		out.Members = append(out.Members, salvageMember{
			ID: fmt.Sprintf("%x", m.Member), Name: m.Name, Directory: m.Dir, Term: m.Last.Term, Index: m.Last.Index,
			Written: m.Written.UTC(), Damage: damageOf(m),
		})
	}

	if result := s.result; result != nil {
		out.Snapshot = &salvagedFile{
			Revision: result.Report.Revision, CertainRevision: result.Certain, CertainTime: s.at,
			Entries: result.Applied, Unconfirmed: result.Unconfirmed, Refused: result.Refused, OverQuota: result.OverQuota,
		}
	}
	return out
}

func damageOf(m *salvage.Member) string {
	var all []string
	for _, d := range m.Damage {
		all = append(all, fmt.Sprintf("%s: %v", filepath.Base(d.File), d.Err))
	}
	return strings.Join(all, "; ")
}
