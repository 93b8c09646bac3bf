package snapshot

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"github.com/etcdha/etcdha/internal/fail"
)

// These constants describe the checksum at the end of a record (a manifest, report or hold). Without the checksum, nothing
// would detect a flipped bit in a record.
//
// A record is indented JSON, and the checksum is its last field. The checksum is the SHA-256 of the record up to, but not
// including, the comma before that field. To compute it by hand:
//
//	head -c -83 manifest.json | sha256sum
const (
	sumBefore = ",\n  \"sha256\": \""
	sumAfter  = "\"\n}\n"
	sumLength = len(sumBefore) + 2*sha256.Size + len(sumAfter)
)

// encodeRecord encodes the struct v as JSON with a trailing checksum field.
func encodeRecord(v any) ([]byte, error) {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return nil, err
	}

	data = bytes.TrimSuffix(data, []byte("\n}"))
	sum := sha256.Sum256(data)
	return fmt.Appendf(data, "%s%x%s", sumBefore, sum, sumAfter), nil
}

// decodeRecord checks a record's checksum and format, and decodes it into v. It returns [fail.ErrVerification] if the
// record is damaged.
func decodeRecord(data []byte, v any) error {
	body, ok := recordBody(data)
	if !ok {
		return fail.Verificationf("damaged: it does not match its SHA-256")
	}
	body = append(bytes.Clone(body), '}')

	var head struct {
		Format int `json:"format"`
	}
	if err := json.Unmarshal(body, &head); err != nil {
		return fail.Verificationf("not readable: %v", err)
	}
	if head.Format != Format {
		return fail.WithHint(fmt.Errorf("%w %d", ErrNewerFormat, head.Format), "it was written by a newer version: upgrade etcdha")
	}

	if err := json.Unmarshal(body, v); err != nil {
		return fail.Verificationf("not readable: %v", err)
	}
	return nil
}

// recordBody returns the part of a record that its checksum covers, and whether the checksum matches.
func recordBody(data []byte) ([]byte, bool) {
	n := len(data) - sumLength
	if n < 0 {
		return nil, false
	}
	sum := sha256.Sum256(data[:n])
	return data[:n], string(data[n:]) == sumBefore+hex.EncodeToString(sum[:])+sumAfter
}
