package snapshot

import (
	"encoding/hex"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
)

// timeFormat is the time layout in backup ids and report names. It is sortable and uses whole seconds in UTC.
const timeFormat = "20060102T150405Z"

// newID returns a new backup id from the start time and the member's current revision. The snapshot itself may have a
// later revision.
func newID(start time.Time, revision int64, random io.Reader) (string, error) {
	suffix, err := randomHex(random, 2)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s-r%d-%s", start.UTC().Format(timeFormat), revision, suffix), nil
}

// randomHex returns 2n random hexadecimal digits.
func randomHex(random io.Reader, n int) (string, error) {
	b := make([]byte, n)
	if _, err := io.ReadFull(random, b); err != nil {
		return "", fmt.Errorf("read random bytes: %w", err)
	}
	return hex.EncodeToString(b), nil
}

// HighestRevision returns the highest revision in the ids of the listed backups, or 0. The cluster that they came from
// has reached at least this revision.
func HighestRevision(listed []Listing) int64 {
	highest := int64(0)
	for _, l := range listed {
		_, rest, _ := strings.Cut(l.ID, "-r")
		digits, _, _ := strings.Cut(rest, "-")
		if revision, err := strconv.ParseInt(digits, 10, 64); err == nil {
			highest = max(highest, revision)
		}
	}
	return highest
}

// idTime returns the start time encoded in a backup id. ok is false if the id is malformed.
func idTime(id string) (t time.Time, ok bool) {
	at, _, ok := strings.Cut(id, "-r")
	if !ok {
		return t, false
	}
	t, err := time.Parse(timeFormat, at)
	return t, err == nil
}
