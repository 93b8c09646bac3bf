package restorecmd

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdha/etcdha/restore/salvage"
)

// salvageOutput is the output of restore salvage for programs.
type salvageOutput struct {
	Complete  bool            `json:"complete"` // every acknowledged write can be recovered
	Voters    int             `json:"voters"`
	Survivors int             `json:"survivors"` // voters with an intact log
	Members   []salvageMember `json:"members"`   // the one with the newest log first
	Snapshot  *salvagedFile   `json:"snapshot,omitempty"`

	Verdict    salvage.Verdict `json:"verdict"`
	Sources    []string        `json:"sources,omitempty"`
	Unverified int             `json:"unverified"`         // values without a second copy
	Doubtful   []string        `json:"doubtful,omitempty"` // keys whose value looks damaged; the snapshot does not have them
	Missing    [][2]int64      `json:"missing,omitempty"`  // first and last revisions
	Affected   []string        `json:"affected,omitempty"` // keys
	V2Keys     bool            `json:"v2Keys,omitempty"`   // etcd has keys of its v2 API, which no snapshot contains

	NewestBackup *comparedBackup `json:"newestBackup,omitempty"` // in the store
}

type salvageMember struct {
	ID        string    `json:"id"` // in hex
	Name      string    `json:"name,omitempty"`
	Directory string    `json:"directory"`
	Term      uint64    `json:"term"` // of the last entry
	Index     uint64    `json:"index"`
	Written   time.Time `json:"written"`
	Damage    string    `json:"damage,omitempty"`
}

type salvagedFile struct {
	Revision        int64 `json:"revision"`
	CertainRevision int64 `json:"certainRevision"` // later writes may be missing, unless complete
	Entries         int   `json:"entries"`         // of the log that were applied
	Unconfirmed     int   `json:"unconfirmed"`     // of these, entries that may never have been acknowledged
	Refused         int   `json:"refused"`         // requests whose user lacks a permission that older members did not ask for
	OverQuota       int   `json:"overQuota"`       // nested transactions that only older members accept while the db is full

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
