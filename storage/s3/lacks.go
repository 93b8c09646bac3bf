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

// lacks lists optional features of Amazon S3 that another server does not support. Without them,
// the id in the metadata still shows who created an object, and save still reads back what it stored.
type lacks struct {
	condition bool // If-None-Match of a write
	checksum  bool // any CRC-32
	wholeSum  bool // the CRC-32 of a whole object that was uploaded in parts; it supports that of the parts' sums
}

func (l lacks) or(m lacks) lacks {
	return lacks{l.condition || m.condition, l.checksum || m.checksum, l.wholeSum || m.wholeSum}
}

// ifNoneMatch returns the condition that the object does not exist yet.
func (l lacks) ifNoneMatch() *string {
	if l.condition {
		return nil
	}
	return aws.String("*")
}

// sums reports whether requests have checksums.
func (s *Store) sums(l lacks) bool { return s.Checksum == ChecksumCRC32 && !l.checksum }

func (s *Store) checksumMode(l lacks) types.ChecksumMode {
	if s.sums(l) {
		return types.ChecksumModeEnabled
	}
	return ""
}

// The features that each request can omit, in the order in which that is tried.
var (
	putWithout      = []lacks{{checksum: true}, {condition: true}, {condition: true, checksum: true}}
	createWithout   = []lacks{{wholeSum: true}, {checksum: true}}
	partWithout     = []lacks{{checksum: true}}
	completeWithout = []lacks{
		{wholeSum: true}, {checksum: true},
		{condition: true}, {condition: true, wholeSum: true}, {condition: true, checksum: true},
	}
	readWithout = []lacks{{checksum: true}}
)

// server remembers what a server lacks.
type server struct {
	mu    sync.Mutex
	lacks lacks

	exclusive atomic.Pointer[bool] // whether it has refused to replace an object; nil until that was tried
}

// servers maps endpoint and bucket to a [server].
var servers sync.Map

func serverOf(endpoint, bucket string) *server {
	known, _ := servers.LoadOrStore(endpoint+" "+bucket, &server{})
	return known.(*server)
}

func (s *server) known() lacks {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lacks
}

// learn remembers and logs what the server lacks, as an answer has shown.
func (s *Store) learn(l lacks, refusal error) {
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	before := s.server.lacks
	s.server.lacks = before.or(l)
	for _, f := range []struct {
		isNew bool
		name  string
	}{
		{l.condition && !before.condition, "If-None-Match"},
		{l.checksum && !before.checksum, "CRC-32"},
		{l.wholeSum && !before.wholeSum, "the CRC-32 of a whole object"},
	} {
		if f.isNew {
			s.log.Warn("the server does not support an optional S3 feature: continuing without it", "store", s.String(), "feature",
				f.name, "answer",
				&answer{refusal})
		}
	}
}

// adapted sends a request. If the server refuses it, adapted repeats it once, because it may have
// been damaged on the way, and then omits one feature after another. It remembers what the server
// accepted. It never omits a checksum that the user requested.
func adapted[T any](s *Store, without []lacks, send func(lacks) (T, error)) (T, error) {
	known := s.server.known()
	known.checksum = known.checksum && !s.named
	out, err := send(known)
	if !isRefused(err) {
		return out, err
	}
	refusal := err
	corrupt := slices.Contains(refusals, code(err))
	for _, less := range append([]lacks{{}}, without...) {
		if less.checksum && s.named || corrupt && less != (lacks{}) && !less.wholeSum {
			continue
		}
		if less.condition && code(refusal) == codeBadRequest {
			continue
		}
		less = less.or(known)
		out, err := send(less)
		if isRefused(err) || less.condition && code(err) == codeDenied { // a bucket policy can require the condition
			continue
		}
		if accepted := err == nil || code(err) == codeExists; accepted && code(refusal) != codeBadRequest {
			s.learn(less, refusal)
		}
		return out, err
	}
	return out, err
}

// codeBadRequest is the SDK's code for a status 400 without a document, as after a HEAD. It names no cause, so nothing is learnt from it.
const codeBadRequest = "BadRequest"

// unsupported are the codes with which servers reject a header or an element that they do not know. Other answers with the status
// 400 pass, such as KMS.ThrottlingException and ExpiredToken.
var unsupported = []string{"NotImplemented", "InvalidArgument", "InvalidRequest", "InvalidPart", "MalformedXML", "UnsupportedHeader", codeBadRequest}

// isRefused reports whether a server did not understand or does not support a request.
func isRefused(err error) bool {
	says := slices.Contains(unsupported, code(err)) || slices.Contains(refusals, code(err))
	return status(err) == http.StatusNotImplemented || status(err) == http.StatusBadRequest && says
}

// withoutAcceptEncoding removes a signed header, because Google changes it on the way.
func withoutAcceptEncoding(stack *middleware.Stack) error {
	_, err := stack.Finalize.Remove("DisableAcceptEncodingGzip")
	return err
}
