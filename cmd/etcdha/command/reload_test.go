package command

import (
	"slices"
	"strings"
	"testing"
)

// Only a long-running daemon handles SIGHUP, wherever its flags are. Any other command ends.
func TestReloads(t *testing.T) {
	for line, want := range map[string]bool{
		"":                                       false,
		"daemon":                                 true,
		"daemon --config etcdha.yaml":            true,
		"--config=etcdha.yaml daemon --grace 1m": true,
		"daemon --once snapshot":                 false,
		"--once=verify daemon":                   false,
		"daemon --once=":                         false,
		"daemon check":                           false,
		"daemon manifest --image daemon":         false,
		"snapshot save daemon":                   false,
		"snapshot verify latest --store daemon":  false,
		"cronjob manifest --name daemon":         false,
	} {
		args := append([]string{"etcdha"}, strings.Fields(line)...)
		if got := Reloads(slices.Clone(args)); got != want {
			t.Errorf("%q: %t", line, got)
		}
	}
	if Reloads(nil) {
		t.Error("empty command line")
	}
}
