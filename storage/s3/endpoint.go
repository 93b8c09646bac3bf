package s3

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/etcdha/etcdha/internal/advice"
)

// endpointError reports a failed listing at an endpoint that includes the bucket name. The web consoles of some
// providers show endpoints in this form. The SDK adds the bucket name again, so the server treats the listing as a
// request for an object.
//
// Such an endpoint is not rejected or corrected in advance, because a proxy's path may legitimately equal the bucket name.
type endpointError struct {
	err       error
	corrected string // the endpoint without the bucket
	isCertain bool   // the server returned NoSuchKey, which proves that the endpoint is wrong
}

func (e *endpointError) Error() string { return e.err.Error() }

func (e *endpointError) Unwrap() error { return e.err }

func (e *endpointError) hint() advice.Hint {
	correct := advice.Hintf("the bucket and the prefix belong in the URL s3://BUCKET/PREFIX. Remove them from the endpoint: use %s",
		e.corrected)
	if other := hint(e.err); !other.IsZero() {
		return advice.Hintf("%s\nif the endpoint is right: %s", correct, other)
	}
	return correct
}

// blameEndpoint wraps the error of a listing in an [endpointError] if the endpoint may be the cause. Otherwise it
// returns err unchanged.
func (s *Store) blameEndpoint(err error) error {
	endpoint, parseErr := url.Parse(aws.ToString(s.client.Options().BaseEndpoint))
	if parseErr != nil {
		return err
	}

	path, endsWithBucket := strings.CutSuffix(strings.TrimRight(endpoint.Path, "/"), "/"+s.Bucket)
	host, beginsWithBucket := strings.CutPrefix(endpoint.Host, s.Bucket+".")
	isCertain := code(err) == codeNoSuchKey
	isUnrelated := isNoCredentials(err) || fromTokenService(err) || status(err) >= http.StatusInternalServerError

	corrected := url.URL{Scheme: endpoint.Scheme, Host: endpoint.Host, Path: path}
	switch {
	case endsWithBucket && !isUnrelated:
	case path != "" && isCertain: // the server mistook part of the endpoint's path for the bucket name
		corrected.Path = ""
	case beginsWithBucket && isCertain:
		// The host name starts with the bucket name. That alone does not prove a mistake, because many servers are named
		// after their bucket. So this case also requires isCertain.
		corrected.Host = host
	default:
		return err
	}
	return &endpointError{err: err, corrected: corrected.String(), isCertain: isCertain}
}
