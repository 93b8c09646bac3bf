package main

import (
	"errors"
	"testing"
)

func TestOnlyRealNodesNeedRoot(t *testing.T) {
	o, err := parseFlags(nil)
	if err != nil {
		t.Fatal(err)
	}
	o.canRunLab = false
	if o.wants(outagePart) || o.wants(membersPart) || !o.wants(backupPart) {
		t.Error("a whole run without root must skip the parts with real nodes, and only those")
	}
	o.only = outagePart.name
	if err := o.check(nil); !errors.Is(err, errNoLab) {
		t.Errorf("the outage alone: %v", err)
	}
}
