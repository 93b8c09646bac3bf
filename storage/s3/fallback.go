package s3

import (
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"
)

// missingFeatures is a set of optional Amazon S3 features that a server does not support.
//
// Uploads are still checked without these features: the ID in the metadata shows which upload created an object, and a
// save reads back the data that it stored.
type missingFeatures struct {
	condition bool // the server does not support If-None-Match on writes
	checksum  bool // the server does not support CRC-32 checksums at all

	// wholeSum is true if the server does not support a full-object CRC-32 for multipart uploads. Such a server expects
	// a CRC-32 of the parts' checksums instead.
	wholeSum bool
}

func (m missingFeatures) union(other missingFeatures) missingFeatures {
	return missingFeatures{m.condition || other.condition, m.checksum || other.checksum, m.wholeSum || other.wholeSum}
}

// ifNoneMatch returns the If-None-Match value that prevents overwriting, or nil if the server does not support the header.
func (m missingFeatures) ifNoneMatch() *string {
	if m.condition {
		return nil
	}
	return aws.String("*")
}

// usesChecksum reports whether requests should include checksums.
func (s *Store) usesChecksum(missing missingFeatures) bool {
	return s.Checksum == ChecksumCRC32 && !missing.checksum
}

func (s *Store) checksumMode(missing missingFeatures) types.ChecksumMode {
	if s.usesChecksum(missing) {
		return types.ChecksumModeEnabled
	}
	return ""
}

// These lists say how to retry a request that the server has rejected. There is one list for each type of request. Each
// element is a set of S3 features to omit in one retry, and the elements are tried in order.
var (
	putFallbacks      = []missingFeatures{{checksum: true}, {condition: true}, {condition: true, checksum: true}}
	createFallbacks   = []missingFeatures{{wholeSum: true}, {checksum: true}}
	partFallbacks     = []missingFeatures{{checksum: true}}
	completeFallbacks = []missingFeatures{
		{wholeSum: true}, {checksum: true},
		{condition: true}, {condition: true, wholeSum: true}, {condition: true, checksum: true},
	}
	readFallbacks = []missingFeatures{{checksum: true}}
)

// server records which features an S3 server supports.
type server struct {
	mu      sync.Mutex
	missing missingFeatures

	// exclusive records whether the server enforces conditional writes. It is nil until an overwrite has been tested.
	exclusive atomic.Pointer[bool]
}

// servers maps endpoint and bucket to a [server].
var servers sync.Map

func serverOf(endpoint, bucket string) *server {
	known, _ := servers.LoadOrStore(endpoint+" "+bucket, &server{})
	return known.(*server)
}

func (s *server) knownMissing() missingFeatures {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.missing
}

// recordMissing records that the server lacks the given features, and logs a warning for each newly discovered gap.
func (s *Store) recordMissing(missing missingFeatures, refusal error) {
	s.server.mu.Lock()
	defer s.server.mu.Unlock()

	before := s.server.missing
	s.server.missing = before.union(missing)

	for _, f := range []struct {
		isNew bool
		name  string
	}{
		{missing.condition && !before.condition, "If-None-Match"},
		{missing.checksum && !before.checksum, "CRC-32"},
		{missing.wholeSum && !before.wholeSum, "the CRC-32 of a whole object"},
	} {
		if f.isNew {
			s.log.Warn("the server does not support an optional S3 feature: continuing without it", "store", s.String(), "feature",
				f.name, "answer",
				&briefError{refusal})
		}
	}
}

// withFallbacks sends a request, and retries it with fewer features if the server rejects it.
//
// The first retry sends the same request again, because the request may have been corrupted in transit. Each later retry omits
// the next set of features in the fallbacks list. The set that works is remembered. A checksum that the user explicitly
// requested is never omitted.
func withFallbacks[T any](s *Store, fallbacks []missingFeatures, send func(missingFeatures) (T, error)) (T, error) {
	known := s.server.knownMissing()
	known.checksum = known.checksum && !s.needChecksum
	out, err := send(known)
	if !isRefused(err) {
		return out, err
	}

	refusal := err
	corrupt := slices.Contains(badChecksumCodes, code(err))
	for _, omitted := range append([]missingFeatures{{}}, fallbacks...) {
		omitsNeededChecksum := omitted.checksum && s.needChecksum
		mayFixChecksum := omitted == (missingFeatures{}) || omitted.wholeSum
		if omitsNeededChecksum || corrupt && !mayFixChecksum {
			continue
		}
		if omitted.condition && code(refusal) == codeBadRequest {
			continue
		}

		omitted = omitted.union(known)
		out, err := send(omitted)
		// Try the next fallback if the server rejects this one, too. That includes AccessDenied for a request without
		// If-None-Match, because a bucket policy can require this header.
		if isRefused(err) || omitted.condition && code(err) == codeDenied {
			continue
		}

		if accepted := err == nil || code(err) == codeExists; accepted && code(refusal) != codeBadRequest {
			s.recordMissing(omitted, refusal)
		}
		return out, err
	}

	return out, err
}

// codeBadRequest is the SDK's code for a 400 response without a body, such as a response to HEAD. It does not name a
// cause, so it never marks a feature as unsupported.
const codeBadRequest = "BadRequest"

// unsupportedCodes lists the error codes with which servers reject an unknown header or XML element. Other 400 errors,
// such as KMS.ThrottlingException and ExpiredToken, are transient.
var unsupportedCodes = []string{
	"NotImplemented", "InvalidArgument", "InvalidRequest", "InvalidPart", "MalformedXML", "UnsupportedHeader", codeBadRequest,
}

// isRefused reports whether a server did not understand or does not support a request.
func isRefused(err error) bool {
	hasRefusalCode := slices.Contains(unsupportedCodes, code(err)) || slices.Contains(badChecksumCodes, code(err))
	return status(err) == http.StatusNotImplemented || status(err) == http.StatusBadRequest && hasRefusalCode
}

// withoutAcceptEncoding stops the SDK from sending a signed Accept-Encoding header. Google changes this header in
// transit, which breaks the signature.
func withoutAcceptEncoding(stack *middleware.Stack) error {
	_, err := stack.Finalize.Remove("DisableAcceptEncodingGzip")
	return err
}
