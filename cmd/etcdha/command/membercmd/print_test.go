package membercmd

import (
	"bytes"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/membership"
)

// A name stays in one cell of one row, whatever characters it has.
func TestNamesInTables(t *testing.T) {
	const name = "m1\n  m2\thealthy\u202e"
	listed := membership.Listed{ID: 1, Name: name}
	o := &membership.Observation{Members: []membership.Member{{Listed: listed}}}
	var out bytes.Buffer
	printMemberTable(&out, o)
	if rows := strings.Split(out.String(), "\n"); len(rows) != 3 || !strings.HasPrefix(rows[1], `  m1\n  m2\thealthy\u202e  1 `) {
		t.Errorf("the table is\n%s", out.String())
	}
	if label := o.Label(1); label != `m1\n  m2\thealthy\u202e` {
		t.Errorf("the label is %q", label)
	}
	if row := memberRows([]membership.Listed{listed})[0]; row[2] != name {
		t.Errorf("the cell of etcdctl's list is %q", row[2])
	}
}
