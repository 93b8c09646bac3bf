package main

import (
	"errors"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestOnlyNamespacesNeedRoot(t *testing.T) {
	o, err := parseFlags(nil)
	if err != nil {
		t.Fatal(err)
	}
	o.canRunLab = false
	expect.Equal(t, "the hosts-off part runs without root", o.wants(hostsOffPart), false)
	expect.Equal(t, "the outage part runs without root", o.wants(outagePart), false)
	expect.Equal(t, "the members part runs without root", o.wants(membersPart), false)
	expect.Equal(t, "the backup part runs without root", o.wants(backupPart), true)
	o.only = outagePart.name
	if err := o.check(nil); !errors.Is(err, errNoLab) {
		t.Errorf("the outage alone: %v", err)
	}
}
