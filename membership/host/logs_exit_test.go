package host

import (
	"strings"
	"testing"
)

func TestARestartDoesNotHideWhyAUnitExited(t *testing.T) {
	entries := map[string]string{
		"start":   `{"MESSAGE":"start"}`,
		"fatal":   `{"MESSAGE":"fatal"}`,
		"colored": `{"MESSAGE":[27,91,51,49,109,110,111]}`,
		"failed":  `{"MESSAGE":"failed","MESSAGE_ID":"` + unitFailedID + `"}`,
		"exited":  `{"MESSAGE":"exited","MESSAGE_ID":"` + unitSucceededID + `"}`,
		"restart": `{"MESSAGE":"restart","MESSAGE_ID":"` + restartScheduledID + `"}`,
	}

	for log, want := range map[string]string{
		"start fatal failed restart start":  "start fatal failed",
		"start failed fatal restart start":  "start failed fatal",
		"failed restart start fatal failed": "failed restart start fatal failed",
		"failed restart start exited":       "failed restart start exited",
		"start colored failed restart":      "start \x1b[31mno failed",
	} {
		var lines []string
		for word := range strings.FieldsSeq(log) {
			lines = append(lines, entries[word])
		}

		if got := messagesUntilExit(strings.Join(lines, "\n")); strings.ReplaceAll(got, "\n", " ") != want {
			t.Errorf("%s: got %q, want %s", log, got, want)
		}
	}
}
