package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// S3 error codes that need special handling.
const (
	codeNotFound     = "NotFound" // for HEAD requests, whose response has no body
	codeNoSuchKey    = "NoSuchKey"
	codeNoSuchUpload = "NoSuchUpload"
	codeExists       = "PreconditionFailed"
	codeNoSuchBucket = "NoSuchBucket"
	codeForbidden    = "Forbidden"          // for HEAD requests: the access key is invalid, or a permission is missing
	codeUnknownUser  = "XAdminUserNotFound" // versitygw's code for an unknown access key
	codeExpired      = "ExpiredToken"
	codeDenied       = "AccessDenied"
	codeConflict     = "ConditionalRequestConflict" // another request was creating the same key

	// codeIsDirectory means that the key names a directory. versitygw 1.8 also returns it if a concurrent delete has
	// just removed the key's empty directory.
	codeIsDirectory = "ExistingObjectIsDirectory"
)

// code returns the server's error code, or "" if err does not come from the S3 server.
func code(err error) string {
	if e, ok := errors.AsType[smithy.APIError](err); ok && !fromTokenService(err) {
		return e.ErrorCode()
	}
	return ""
}

// status returns the HTTP status of an error, or 0 if the S3 server has not responded.
func status(err error) int {
	if e, ok := errors.AsType[*awshttp.ResponseError](err); ok && !fromTokenService(err) {
		return e.HTTPStatusCode()
	}
	return 0
}

// storageError converts an SDK error into an error of package storage, and adds a hint.
func storageError(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	}

	if e, ok := errors.AsType[*endpointError](err); ok && e.isCertain {
		return bucket.Failure(fmt.Errorf("%w: the endpoint contains the name of the bucket", storage.ErrUnavailable), e.hint(), true)
	}

	switch code(err) {
	case codeNotFound, codeNoSuchKey, "NoSuchVersion":
		return storage.ErrNotExist
	}
	return bucket.Failure(fmt.Errorf("%w: %w", storage.ErrUnavailable, &briefError{err}), hint(err), isPermanent(err))
}

// briefError wraps an SDK error and prints only its root cause, such as the message from the server, the operating
// system or the certificate check. These messages contain no secrets.
type briefError struct{ err error }

func (a *briefError) Unwrap() error { return a.err }

func (a *briefError) Error() string {
	if isNoCredentials(a.err) {
		return "no AWS credentials were found"
	}
	if fromTokenService(a.err) {
		return "the token service (STS) has not granted the role: " + a.cause()
	}
	return a.cause()
}

func (a *briefError) cause() string {
	status := 0
	if e, ok := errors.AsType[*awshttp.ResponseError](a.err); ok {
		status = e.HTTPStatusCode()
	}

	if e, ok := errors.AsType[smithy.APIError](a.err); ok {
		return fmt.Sprintf("%s: %s (HTTP status %d)", e.ErrorCode(), e.ErrorMessage(), status)
	}
	if e, ok := errors.AsType[*url.Error](a.err); ok {
		return bucket.Cause(e)
	}
	if e, ok := errors.AsType[*awshttp.ResponseError](a.err); ok {
		return fmt.Sprintf("%v (HTTP status %d)", e.Err, status)
	}
	if e, ok := errors.AsType[*smithy.OperationError](a.err); ok {
		return e.Err.Error()
	}
	return a.err.Error()
}

// hints maps S3 error codes to advice for the user.
var hints = map[string]string{
	codeNoSuchBucket:     "etcdha does not create buckets: create it, or check its name, region and endpoint",
	codeDenied:           "these credentials lack a required permission for this bucket or prefix, or its name is mistyped",
	codeForbidden:        "these credentials are wrong, or lack a required permission for this bucket or prefix",
	"AllAccessDisabled":  "the owner has disabled access to this bucket",
	"InvalidAccessKeyId": wrongCredentials,
	"SignatureDoesNotMatch": wrongCredentials + "; if they are right, a proxy may be altering the request. " +
		"The proxy must preserve the Host header (nginx: proxy_set_header Host $http_host)",
	codeUnknownUser:                      wrongCredentials,
	"Unauthorized":                       wrongCredentials,
	"InvalidTokenId":                     wrongCredentials,
	"InvalidToken":                       wrongCredentials,
	codeExpired:                          "these credentials have expired: get new ones",
	"RequestTimeTooSkewed":               "this host's clock differs from the server's: synchronize the clocks",
	"PermanentRedirect":                  wrongRegion,
	"TemporaryRedirect":                  wrongRegion,
	"AuthorizationHeaderMalformed":       wrongRegion,
	"IllegalLocationConstraintException": wrongRegion,
	"InvalidBucketName":                  "check the name of the bucket",
	"InvalidObjectState":                 "the object is archived: restore it from the archive storage class first",
	"SlowDown":                           "the server is throttling requests: try again later, or set rate-limit",
}

const (
	wrongCredentials = "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, the AWS profile or role, or the keys set in etcdha's configuration"
	noCredentials    = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use a profile or this host's role. " +
		"For the daemon, you can configure keys for each store"
	wrongRegion = "the bucket is in another region: set region to match, and update the endpoint setting if you use it"
)

var networkAdvice = bucket.Advice{
	Foreign:   "a proxy or a login page may be responding instead of S3: check the proxy, and the endpoint and path-style settings",
	Untrusted: "set ca-file or AWS_CA_BUNDLE to the CA that signed the server's certificate",
	Unknown:   "check the endpoint, or set path-style if the server does not support bucket names in host names",
}

func hint(err error) advice.Hint {
	if e, ok := errors.AsType[*endpointError](err); ok {
		return e.hint()
	}

	if isNoCredentials(err) {
		return advice.Prose(noCredentials)
	}
	if fromTokenService(err) {
		return advice.Prose(tokenServiceHint(err))
	}

	if code(err) == "NotImplemented" {
		return advice.Hintf("this server does not support the request: run %s", advice.Command("etcdha storage check"))
	}
	if text, ok := hints[code(err)]; ok {
		return advice.Prose(text)
	}
	if text := networkAdvice.Hint(err); text != "" {
		return advice.Prose(text)
	}

	if status(err) == http.StatusMovedPermanently {
		return advice.Prose(wrongRegion)
	}
	if strings.Contains(err.Error(), "get credentials:") { // match the message, because the SDK has no type for this error
		return advice.Prose(wrongCredentials)
	}
	return advice.Hint{}
}
