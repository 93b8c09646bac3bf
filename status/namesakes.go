package status

import (
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
)

// Namesake is another cluster that saves backups under this cluster's name. It may be a clone, a restored copy, or an
// unrelated cluster.
type Namesake struct {
	Lineage string
	Backup  string // ID of the other cluster's newest backup
	Writer  string // describes who wrote that backup
}

// NamesakeText returns the warning that another cluster saves backups under this cluster's name in the store.
func (s *Store) NamesakeText(n Namesake) string {
	return fmt.Sprintf("another cluster saves backups under this name in store %s: backup %s was written by %s", s.Name, n.Backup, n.Writer)
}

// Hint says how to resolve the name conflict.
func (Namesake) Hint() advice.Hint {
	return advice.Hintf("rename one of the two clusters in its etcdha configuration; "+
		"then run this on the cluster that you did not rename:\n%s\n%s", saveSnapshot, acceptLatest)
}

func (c *Cluster) hasNamesake() bool {
	return slices.ContainsFunc(c.Stores, func(s Store) bool { return len(s.Namesakes) > 0 })
}

// checkNamesakes adds a warning for each store in which another cluster uses this cluster's name. If this cluster were
// lost, a restore would have to ask the user which of the two clusters' backups to use.
func (j *judgement) checkNamesakes() {
	for i := range j.Stores {
		if s := &j.Stores[i]; len(s.Namesakes) > 0 {
			j.add(Warning, s.Namesakes[0].Hint(), "%s", s.NamesakeText(s.Namesakes[0]))
			j.setBrief("another cluster saves backups under this name")
		}
	}
}
