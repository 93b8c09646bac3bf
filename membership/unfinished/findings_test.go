package unfinished

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestARestartWithALineForEachHostIsOneWarning(t *testing.T) {
	var all []Work
	for _, host := range []string{"m1", "m2", "m1"} {
		all = append(all, Work{Code: finding.RestartUnfinished, Continue: "run: restart", GiveUp: "run on " + host + ": rm"})
	}
	all = append(all, Work{Code: finding.RestartUnfinished, Continue: "run: another restart"})

	const want = "to continue, run: restart\nto give it up, run on m1: rm\nand run on m2: rm"
	if found := Findings(all...); len(found) != 2 || found[0].Remedy.Text != want {
		t.Errorf("the findings are %+v", found)
	}
}

func TestReportedWorkKeepsItsCommands(t *testing.T) {
	toContinue, toGiveUp := RunOn("m1", "etcdha member restart --set a=1"), RunOn("m2", "etcdha member restart")
	data, err := json.Marshal(Work{Ways: NewWays(toContinue, toGiveUp)})
	expect.NoError(t, err)

	var w Work
	expect.NoError(t, json.Unmarshal(data, &w))
	expect.Equal(t, "to continue", w.ToContinue(), toContinue)
	expect.Equal(t, "to give up", w.ToGiveUp(), toGiveUp)
	expect.Equal(t, "commands of the remedy", w.Finding().Remedy.Commands, slices.Concat(toContinue.Commands, toGiveUp.Commands))
}

func TestARecordWithoutCommandsKeepsItsText(t *testing.T) {
	var r Restart
	expect.NoError(t, json.Unmarshal([]byte(`{"Continue": "run on m1: etcdha member restart"}`), &r))
	expect.Equal(t, "to continue", r.ToContinue(), advice.Prose("run on m1: etcdha member restart"))
}
