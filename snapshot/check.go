package snapshot

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
)

// Verdict is the outcome of a comparison or check.
type Verdict string

const (
	Match         Verdict = "match"
	Mismatch      Verdict = "mismatch"
	NotComparable Verdict = "not-comparable" // neither pass nor fail
	NotAsked      Verdict = "not-asked"
)

// Rungs of the verification ladder, from the bottom. docs/verification.md says
// what each proves and does not prove.
const (
	RungReports   = "reports"
	RungStored    = "stored bytes"
	RungDigest    = "digest"
	RungStructure = "structure"
	RungRecords   = "records"
	RungLive      = "live"
	RungFiles     = "files" // those that are kept beside the snapshot

	RungEncryption = "encryption" // the kept files decrypt the objects; only in a rehearsal
)

// Check is the result of one check.
type Check struct {
	Name    string  `json:"name"` // a rung, or a stage of a rehearsal
	Verdict Verdict `json:"verdict"`
	Detail  string  `json:"detail"`
	Seconds float64 `json:"seconds"` // duration

	// LacksKeys is set if the kept files do not decrypt every object. The verdict is then NotComparable: after a Mismatch, every
	// version would take the snapshot for damaged, and would neither choose nor keep it.
	LacksKeys bool `json:"lacksKeys,omitempty"`
	// FilesUnread is set if no key was tried, because the kept files could not be read.
	FilesUnread bool `json:"filesUnread,omitempty"`
	// Hint says what to do about a Mismatch. It may be "", and is not stored.
	Hint string `json:"-"`
}

// Checks are the checks of a verification or a rehearsal, in order.
type Checks []Check

// Err returns [fail.ErrVerification] if a check found a mismatch, and else nil.
func (cs Checks) Err() error {
	var errs []error
	for _, c := range cs {
		if c.Verdict != Mismatch {
			continue
		}
		err := fmt.Errorf("%s: %s", c.Name, c.Detail)
		if c.Hint != "" {
			err = fail.WithHint(err, "%s", c.Hint)
		}
		errs = append(errs, err)
	}
	return fail.As(fail.ErrVerification, errors.Join(errs...))
}

// ContentErr is like [Checks.Err], but ignores damaged reports, holds and files: the
// snapshot can still be restored.
func (cs Checks) ContentErr() error {
	return slices.DeleteFunc(slices.Clone(cs), func(c Check) bool { return c.Name == RungReports || c.Name == RungFiles }).Err()
}
