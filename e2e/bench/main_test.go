package main

import (
	"errors"
	"testing"
)

func TestOnlyTheOutageNeedsRoot(t *testing.T) {
	o, err := parseFlags(nil)
	if err != nil {
		t.Fatal(err)
	}
	o.canRunLab = false
	if o.wants(outagePart) || !o.wants(backupPart) {
		t.Error("a whole run without root must skip the outage, and only that")
	}
	o.only = outagePart.name
	if err := o.check(nil); !errors.Is(err, errNoLab) {
		t.Errorf("the outage alone: %v", err)
	}
}
