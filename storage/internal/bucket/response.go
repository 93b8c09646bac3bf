package bucket

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"
)

const (
	// maxDocument limits the size in bytes of an API response, because parsing needs up to 30 times that size in
	// memory. The limit is twice the largest valid response, a listing of 1000 keys of maximum length.
	maxDocument = 4 << 20

	// maxDocumentTime limits the time to read an API response. Completing a large upload can take minutes, during which
	// the server sends only spaces.
	maxDocumentTime = 15 * time.Minute
)

// Protocol names the expected type of server in error messages, such as "an S3 server".
//
// Its methods reject responses from other types of server before an SDK parses them. An SDK would treat a web page as
// an empty listing, and would read a response of any length.
type Protocol string

// Foreign returns the error for a response that does not come from the expected type of server.
func (p Protocol) Foreign(what string) error { return &foreignError{p, what} }

type foreignError struct {
	protocol Protocol
	what     string
}

func (e *foreignError) Error() string {
	return "the response is not from " + string(e.protocol) + ": " + e.what
}

var errTooLong = errors.New("the server's response is too long or too slow")

// IsForeign reports whether err means that a method of [Protocol] rejected a response.
func IsForeign(err error) bool {
	_, ok := errors.AsType[*foreignError](err)
	return ok || errors.Is(err, errTooLong)
}

// CheckObject checks that the headers of a response describe an object.
func (p Protocol) CheckObject(response *http.Response) error {
	switch {
	case isHTML(response.Header.Get("Content-Type")):
		return p.Foreign("it is a web page")
	case response.Header.Get("ETag") == "" || response.ContentLength < 0:
		return p.Foreign("it lacks an ETag or a Content-Length header")
	}
	return nil
}

// CheckDocument validates a response that does not carry an object, such as a listing or an error. It reads and closes
// the body, and replaces it with a copy in memory.
func (p Protocol) CheckDocument(response *http.Response) error {
	body, err := readDocument(response.Body, maxDocumentTime)
	if err != nil {
		return err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))

	page := isHTML(http.DetectContentType(body))
	to := response.Header.Get("Location")
	redirects := response.StatusCode/100 == 3 && to != ""
	if redirects && (page || len(body) == 0) {
		return p.Foreign("it redirects to " + withoutQuery(to))
	}
	if page {
		return p.Foreign("it is a web page")
	}
	return nil
}

func isHTML(contentType string) bool { return strings.HasPrefix(contentType, "text/html") }

// withoutQuery removes the query from a URL. The query of a login page can contain secrets.
func withoutQuery(url string) string {
	url, _, _ = strings.Cut(url, "?")
	return url
}

// readDocument reads and closes a response body. It fails if the body is too large or takes longer than limit.
func readDocument(body io.ReadCloser, limit time.Duration) ([]byte, error) {
	defer body.Close()

	timer := time.AfterFunc(limit, func() { _ = body.Close() }) // interrupts a blocked read
	content, err := io.ReadAll(io.LimitReader(body, maxDocument+1))
	if !timer.Stop() || len(content) > maxDocument {
		return nil, errTooLong
	}
	return content, err
}
