package timer

import (
	"testing"
	"time"
)

func TestOnlyAnUnusualWaitShowsItsError(t *testing.T) {
	early, late := Reason("not ready", "status 403", Unusual-time.Second), Reason("not ready", "status 403", Unusual)
	if early != "not ready" || late != "not ready: status 403" {
		t.Errorf("early: %q; late: %q", early, late)
	}
}
