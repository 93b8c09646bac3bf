package apiserver

import (
	"context"
	"testing"
	"time"
)

// After a reboot without etcd, kubelet reads no manifest again until it is restarted. It is restarted only then.
func TestRewireRevives(t *testing.T) {
	for _, rebooted := range []bool{false, true} {
		n := newNode(t, three)
		if rebooted {
			never := n.Clock.Add(1000 * time.Hour)
			n.Running[0].Ready, n.LookedAt = never, never
		}
		site, revived := n.site(), false
		site.Revive = func(context.Context) error {
			revived, n.Running, n.LookedAt = true, nil, time.Time{}
			return nil
		}
		if err := site.Rewire(t.Context(), n.file(), five); err != nil || revived != rebooted {
			t.Fatalf("rebooted: %t, revived: %t, error: %v", rebooted, revived, err)
		}
		n.wantServing(five)
		n.wantNothingLeft()
	}
}

// The apiserver is not ready while an interrupted change is reverted. Once it is, kubelet restarts it, which lets it drain.
func TestRewireRevivesOnlyForTheInterruptedChange(t *testing.T) {
	n := left(t, stageRestoring, three)
	n.Running[0].Ready = n.Clock.Add(20 * time.Second)
	site, revivals := n.site(), 0
	site.Revive = func(context.Context) error { revivals++; return nil }
	if err := site.Rewire(t.Context(), n.file(), five); err != nil || revivals != 1 {
		t.Fatalf("%d revivals, error: %v", revivals, err)
	}
	n.wantServing(five)
	n.wantNothingLeft()
}
