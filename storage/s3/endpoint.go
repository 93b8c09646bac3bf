package s3

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// endpointError is the error of a listing at an endpoint that contains the name of the bucket, as the consoles of some
// providers show it. The SDK adds the name again, so the server takes the listing for the request of an object.
//
// Such an endpoint is not refused or corrected beforehand: the path of a proxy may really be the name of the bucket.
type endpointError struct {
	err       error
	corrected string // the endpoint without the bucket
	isCertain bool   // the server has looked for an object
}

func (e *endpointError) Error() string { return e.err.Error() }

func (e *endpointError) Unwrap() error { return e.err }

func (e *endpointError) hint() string {
	advice := fmt.Sprintf("the bucket and the prefix belong in the URL s3://BUCKET/PREFIX. Remove them from the endpoint: use %s", e.corrected)
	if other := hint(e.err); other != "" {
		return advice + "\nif the endpoint is right: " + other
	}
	return advice
}

// blameEndpoint returns an [endpointError] if the endpoint may have caused the error of a listing, or else err.
func (s *Store) blameEndpoint(err error) error {
	endpoint, parseErr := url.Parse(aws.ToString(s.client.Options().BaseEndpoint))
	if parseErr != nil {
		return err
	}

	path, endsWithBucket := strings.CutSuffix(strings.TrimRight(endpoint.Path, "/"), "/"+s.Bucket)
	host, beginsWithBucket := strings.CutPrefix(endpoint.Host, s.Bucket+".")
	isCertain := code(err) == codeNoSuchKey
	isUnrelated := missing(err) || fromTokenService(err) || status(err) >= http.StatusInternalServerError

	corrected := url.URL{Scheme: endpoint.Scheme, Host: endpoint.Host, Path: path}
	switch {
	case endsWithBucket && !isUnrelated:
	case path != "" && isCertain: // the server has taken a part of the path for the bucket
		corrected.Path = ""
	case beginsWithBucket && isCertain: // many servers are named like their bucket
		corrected.Host = host
	default:
		return err
	}
	return &endpointError{err: err, corrected: corrected.String(), isCertain: isCertain}
}
