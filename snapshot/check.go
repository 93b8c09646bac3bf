package snapshot

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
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

// The names of the verification checks, called rungs, starting with the most basic. docs/verification.md says what each
// check proves.
const (
	RungReports   = "reports"
	RungStored    = "stored bytes"
	RungDigest    = "digest"
	RungStructure = "structure"
	RungRecords   = "records"
	RungLive      = "live"
	RungFiles     = "files" // checks the host files in the backup

	// RungEncryption checks that the keys in the backup's host files decrypt the Kubernetes objects. Only a rehearsal runs it.
	RungEncryption = "encryption"
)

// Check is the result of one check.
type Check struct {
	Name    string  `json:"name"` // a Rung constant, or the name of a rehearsal stage
	Verdict Verdict `json:"verdict"`
	Detail  string  `json:"detail"`
	Seconds float64 `json:"seconds"` // how long the check took

	// LacksKeys is set if the encryption keys in the backup's host files do not decrypt every Kubernetes object.
	//
	// The verdict is then NotComparable rather than Mismatch. A Mismatch would make every etcdha version treat the snapshot as
	// damaged, so a restore would not select the backup, and a prune would not keep it.
	LacksKeys bool `json:"lacksKeys,omitempty"`

	// FilesUnread is set if no decryption key was tried because the backup's host files could not be read.
	FilesUnread bool `json:"filesUnread,omitempty"`

	// Hint says what to do about the result, and Detail may repeat it. It may be empty, and is not stored.
	Hint advice.Hint `json:"-"`
}

// Checks are the checks of a verification or a rehearsal, in order.
type Checks []Check

// Err returns [fail.ErrVerification] if a check found a mismatch, and nil otherwise.
func (cs Checks) Err() error {
	var errs []error
	for _, c := range cs {
		if c.Verdict != Mismatch {
			continue
		}

		err := fmt.Errorf("%s: %s", c.Name, c.Detail)
		if !c.Hint.IsZero() {
			err = fail.WithHint(err, "%s", c.Hint)
		}
		errs = append(errs, err)
	}

	return fail.As(fail.ErrVerification, errors.Join(errs...))
}

// ContentErr is like [Checks.Err], but ignores damaged reports, holds and host files, which do not prevent a restore.
func (cs Checks) ContentErr() error {
	return slices.DeleteFunc(slices.Clone(cs), func(c Check) bool { return c.Name == RungReports || c.Name == RungFiles }).Err()
}
