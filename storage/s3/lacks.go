package s3

import (
	"errors"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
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

func (s *server) learn(l lacks) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lacks = s.lacks.or(l)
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
	corrupt := slices.Contains(refusals, code(err))
	for _, less := range append([]lacks{{}}, without...) {
		if less.checksum && s.named || corrupt && less != (lacks{}) && !less.wholeSum {
			continue
		}
		less = less.or(known)
		out, err := send(less)
		if isRefused(err) || less.condition && code(err) == codeDenied { // a bucket policy can require the condition
			continue
		}
		if err == nil || code(err) == codeExists {
			s.server.learn(less)
		}
		return out, err
	}
	return out, err
}

// isRefused reports whether a server did not understand or does not support a request.
func isRefused(err error) bool {
	e, ok := errors.AsType[*awshttp.ResponseError](err)
	return ok && (e.HTTPStatusCode() == http.StatusBadRequest || e.HTTPStatusCode() == http.StatusNotImplemented)
}

// withoutAcceptEncoding removes a signed header, because Google changes it on the way.
func withoutAcceptEncoding(stack *middleware.Stack) error {
	_, err := stack.Finalize.Remove("DisableAcceptEncodingGzip")
	return err
}
