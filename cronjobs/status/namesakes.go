package status

import (
	"fmt"
	"slices"
)

// Namesake is another cluster that saves its backups under the same name: a clone, a restored copy, or an unrelated one.
type Namesake struct {
	Lineage string
	Backup  string // id of its newest one
	Writer  string // of that backup, for people
}

// NamesakeText says that another cluster uses the name in a store.
func (s *Store) NamesakeText(n Namesake) string {
	return fmt.Sprintf("another cluster saves backups under this name in store %s: backup %s was written by %s", s.Name, n.Backup, n.Writer)
}

// Hint says how to end the conflict.
func (Namesake) Hint() string {
	return "rename one of the two clusters in its etcdha configuration; then run this on the cluster that you did not rename:\n" +
		"etcdha snapshot save\netcdha snapshot accept latest"
}

// NamesakeHint says what to do about a [Namesake].
//
// Deprecated: use [Namesake.Hint], which also works if the other cluster saved last.
const NamesakeHint = "rename one of the two clusters in its etcdha configuration; then run this on the cluster that you did not rename: " +
	"etcdha snapshot accept latest"

func (c *Cluster) hasNamesake() bool {
	return slices.ContainsFunc(c.Stores, func(s Store) bool { return len(s.Namesakes) > 0 })
}

// namesakes warns that a restore without the cluster would have to ask which one is meant.
func (j *judgement) namesakes() {
	for i := range j.Stores {
		if s := &j.Stores[i]; len(s.Namesakes) > 0 {
			j.add(Warning, s.Namesakes[0].Hint(), "%s", s.NamesakeText(s.Namesakes[0]))
			j.setBrief("another cluster saves backups under this name")
		}
	}
}
