package seal

import (
	"bytes"
	"regexp"

	"filippo.io/age"
)

// nativeIdentity matches an age identity: 32 bytes and a checksum in Bech32 (https://c2sp.org/age). Its length is
// fixed, so other text may follow without a space.
var nativeIdentity = regexp.MustCompile(`AGE-SECRET-KEY-(PQ-)?1[0-9A-Z]{58}`)

// findInNote extracts the identities from free text, such as a note or a one-line field in a password manager. It
// returns nil if any identity in the text is unusable.
func findInNote(note []byte) (all []age.Identity) {
	for _, found := range nativeIdentity.FindAll(note, -1) {
		if id, err := parseNativeIdentity(string(found)); err == nil {
			all = append(all, id)
		}
	}

	if len(all) < bytes.Count(note, []byte("AGE-SECRET-KEY-"))+bytes.Count(note, []byte("AGE-PLUGIN-")) {
		return nil
	}
	return all
}
