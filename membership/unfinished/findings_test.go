package unfinished

import (
	"testing"

	"github.com/etcdha/etcdha/internal/finding"
)

func TestARestartWithALineForEachHostIsOneWarning(t *testing.T) {
	var all []Work
	for _, host := range []string{"m1", "m2", "m1"} {
		all = append(all, Work{Code: finding.RestartUnfinished, Continue: "run: restart", GiveUp: "run on " + host + ": rm"})
	}
	all = append(all, Work{Code: finding.RestartUnfinished, Continue: "run: another restart"})

	const want = "to continue, run: restart\nto give it up, run on m1: rm\nand run on m2: rm"
	if found := Findings(all...); len(found) != 2 || found[0].Remedy != want {
		t.Errorf("the findings are %+v", found)
	}
}
