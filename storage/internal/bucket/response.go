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
	// maxDocument is twice the size of the largest document: a page of a thousand keys
	// of maximum length. Parsing needs up to thirty times its size in memory.
	maxDocument = 4 << 20

	// maxDocumentTime allows for the end of a large upload: while the server joins the parts,
	// it sends spaces for minutes.
	maxDocumentTime = 15 * time.Minute
)

// Protocol names the servers of a kind of store, as in "the response is not from an S3 server". Its methods refuse other
// responses before an SDK parses them: that would treat a web page as an empty listing, and read a document of any length.
type Protocol string

// Foreign returns the error for a response that does not come from such a server.
func (p Protocol) Foreign(what string) error { return &foreignError{p, what} }

type foreignError struct {
	protocol Protocol
	what     string
}

func (e *foreignError) Error() string {
	return "the response is not from " + string(e.protocol) + ": " + e.what
}

var errTooLong = errors.New("the server's response is too long or too slow")

// IsForeign reports whether a response was refused by a [Protocol].
func IsForeign(err error) bool {
	_, ok := errors.AsType[*foreignError](err)
	return ok || errors.Is(err, errTooLong)
}

// CheckObject checks that the headers of a response describe an object.
func (p Protocol) CheckObject(response *http.Response) error {
	switch {
	case isPage(response.Header.Get("Content-Type")):
		return p.Foreign("it is a web page")
	case response.Header.Get("ETag") == "" || response.ContentLength < 0:
		return p.Foreign("it lacks an ETag or a Content-Length header")
	}
	return nil
}

// CheckDocument checks any other response. It reads and closes the body, and replaces it with a copy in memory.
func (p Protocol) CheckDocument(response *http.Response) error {
	body, err := readDocument(response.Body, maxDocumentTime)
	if err != nil {
		return err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	page := isPage(http.DetectContentType(body))
	if to := response.Header.Get("Location"); response.StatusCode/100 == 3 && to != "" && (page || len(body) == 0) {
		return p.Foreign("it redirects to " + withoutQuery(to))
	}
	if page {
		return p.Foreign("it is a web page")
	}
	return nil
}

func isPage(contentType string) bool { return strings.HasPrefix(contentType, "text/html") }

// withoutQuery removes the query, which can contain secrets of a login page.
func withoutQuery(url string) string {
	url, _, _ = strings.Cut(url, "?")
	return url
}

// readDocument reads a body, and limits its size and time.
func readDocument(body io.ReadCloser, limit time.Duration) ([]byte, error) {
	defer body.Close()
	late := time.AfterFunc(limit, func() { _ = body.Close() }) // interrupts a blocked read
	content, err := io.ReadAll(io.LimitReader(body, maxDocument+1))
	if !late.Stop() || len(content) > maxDocument {
		return nil, errTooLong
	}
	return content, err
}
