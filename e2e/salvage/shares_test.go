package salvage

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// shares counts the outcomes of the trials for each kind of damage.
type shares struct {
	mu     sync.Mutex
	counts map[string]map[string]int
}

// Other rows and columns.
const (
	all       = "all"
	hardCase  = "db: any; one member, no backup, purged WAL"
	bySurgery = "bbolt surgery"
	byRestore = "restore of the db"
)

func newShares() *shares { return &shares{counts: make(map[string]map[string]int)} }

func (s *shares) add(c *trial, outcome string) {
	columns, row := []string{all, outcome}, c.damages[0].String()
	switch {
	case len(c.damages) > 1:
		row = "two kinds"
	case c.damages[0].file == "snap":
		row = "snap: any"
	}

	rows := []string{all, row}
	hasSingleCopies := len(c.disks) == 1 && c.purged && c.backup == nil
	if hasSingleCopies && slices.ContainsFunc(c.damages, func(d damage) bool { return d.file == "db" }) {
		rows = append(rows, hardCase)
	}
	if *compare {
		columns = append(columns, c.stockTools()...)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, row := range rows {
		if s.counts[row] == nil {
			s.counts[row] = make(map[string]int)
		}
		for _, column := range columns {
			s.counts[row][column]++
		}
	}
}

// report logs the table, and checks that true verdicts were not bought with useless ones.
func (s *shares) report(t *testing.T) {
	columns := []string{"complete", "prefix", "partial", "lost", changedBytes, lostEnd, bySurgery, byRestore}
	table := "| damage | cases | " + strings.Join(columns, " | ") + " |"
	for _, row := range slices.Sorted(maps.Keys(s.counts)) {
		table += fmt.Sprintf("\n| %s | %d |", row, s.counts[row][all])
		for _, column := range columns {
			table += fmt.Sprintf(" %.1f |", s.percent(row, column))
		}
	}
	t.Logf("%v; in percent:\n%s", s.counts[all], table)
	if s.percent(all, "complete") < 40 || s.percent(all, changedBytes)+s.percent(all, lostEnd) > 5 {
		t.Error("too few complete results, or too much damage that was not noticed")
	}
}

func (s *shares) percent(row, column string) float64 {
	return 100 * float64(s.counts[row][column]) / float64(s.counts[row][all])
}

// stockTools returns the ways that give an exact state of any age from one of the dbs: as it is, or also with its older meta page.
func (c *trial) stockTools() (ways []string) {
	if slices.ContainsFunc(c.damaged, func(d disk) bool { return c.isExact(d[dbFile]) }) {
		return []string{byRestore, bySurgery}
	}
	dir := c.t.ArtifactDir()
	damaged, reverted := filepath.Join(dir, "damaged.db"), filepath.Join(dir, "reverted.db")
	for _, d := range c.damaged {
		expect.NoError(c.t, errors.Join(os.WriteFile(damaged, d[dbFile], 0o600), os.RemoveAll(reverted)))
		_, _, code := e2etest.Run(c.t, e2etest.Tool("bbolt"), "surgery", "revert-meta-page", damaged, "--output", reverted)
		if data, _ := os.ReadFile(reverted); code == 0 && c.isExact(data) {
			return []string{bySurgery}
		}
	}
	return nil
}

func (c *trial) isExact(data []byte) bool {
	db, err := dbfile.Open(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return false
	}
	report, err := db.Inspect(c.t.Context())
	if err != nil {
		return false
	}
	wrong, changed, err := c.differences(db, report.CurrentRevision(), true)
	return err == nil && len(wrong)+len(changed) == 0
}
