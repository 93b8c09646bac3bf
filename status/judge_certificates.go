package status

import (
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/installer"
)

// This file judges how close each certificate is to its expiry.

// The remaining lifetimes at which the level rises. The alerts use the same thresholds.
const (
	certificateWarning = 30 * day
	certificateDanger  = 7 * day
)

// checkCertificates reports each certificate that has expired or expires soon.
func (j *judgement) checkCertificates() {
	for _, c := range j.Certificates {
		level := c.Level(j.now)
		verb := "expires"
		renew := installer.Renew.Hint()
		if !c.Expires.After(j.now) {
			verb = "has expired"
			renew = installer.RenewExpired
		}

		if level > Safe {
			hint := advice.Hintf("%s\nfor a CA, and the other certificates of the control plane, run: %s",
				j.Remedies.Renew.Or(renew), advice.Command("etcdha audit"))
			j.add(level, hint, "the certificate %q %s %s", c.Name, verb, Relative(c.Expires, j.now))
			j.setTopic(c.code(j.now))
		}
	}
}

// Level returns the severity for the time that remains until the certificate expires.
func (c Certificate) Level(now time.Time) Level {
	switch left := c.Expires.Sub(now); {
	case left < certificateDanger:
		return Danger
	case left < certificateWarning:
		return Warning
	}
	return Safe
}
