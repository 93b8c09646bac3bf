package status

import "github.com/etcdha/etcdha/internal/advice"

// credentialsWarning is how long before a store's credentials expire a warning appears. The alert uses the same threshold.
const credentialsWarning = 14 * day

var tamperingHint = advice.Hintf("the backups can still be restored; replace the store's credentials, and follow docs/locks.md\n"+
	"to copy the backups to a new store: %s", advice.Command("etcdha snapshot copy --all --to URL"))

// checkProtection adds reasons for stores that were tampered with, and for store credentials that expire soon.
func (j *judgement) checkProtection() {
	for _, s := range j.Stores {
		switch t := s.Tampering; {
		case t.Backups > 0 || t.Changes > 0:
			j.add(Danger, tamperingHint, "in the store %s, %s", s.Name, t.What)
			j.setKind(ReasonTampered)
			j.setBrief("the store " + s.Name + " was tampered with")
		case t.Err != "" && s.Err == "":
			j.addWithError(Warning, t.Hint, t.Err, "cannot check the store %s for tampering", s.Name)
		}

		if left := s.Expires.Sub(j.now); 0 < left && left < credentialsWarning {
			hint := advice.Prose("give the store a new SAS token")
			j.add(Warning, hint, "the credentials for store %s expire %s", s.Name, Relative(s.Expires, j.now))
		}
	}
}
