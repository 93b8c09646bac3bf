package s3

import (
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// Error codes that only a person can end.
var (
	// wrongSetup are those for a wrong bucket, region or policy. TemporaryRedirect is not one: it ends when DNS knows a new bucket.
	wrongSetup = []string{
		codeNoSuchBucket, "InvalidBucketName", codeDenied, "AllAccessDisabled", "SignatureDoesNotMatch",
		"PermanentRedirect", "AuthorizationHeaderMalformed", "IllegalLocationConstraintException",
	}

	// refusedKey are those for credentials that are unknown or have expired. They pass if the SDK renews the credentials.
	refusedKey = []string{
		"InvalidAccessKeyId", "InvalidToken", "InvalidTokenId", "ExpiredToken", "Unauthorized", codeUnknownUser, codeForbidden,
	}

	// deniedRole are those of STS. InvalidIdentityToken and ExpiredTokenException are not among them: STS may have failed to
	// reach the issuer of the token, and kubelet renews the token.
	deniedRole = []string{codeDenied, "InvalidClientTokenId", "SignatureDoesNotMatch", "ValidationError", "RegionDisabledException"}
)

// isPermanent reports whether waiting cannot mend an error of the SDK. An unknown error may pass.
func isPermanent(err error) bool {
	if missing(err) {
		return hasNoInstanceRole(err)
	}
	if refusal, ok := errors.AsType[smithy.APIError](err); ok && fromTokenService(err) {
		return slices.Contains(deniedRole, refusal.ErrorCode())
	}
	if slices.Contains(refusedKey, code(err)) {
		_, isRenewed := errors.AsType[renewableError](err)
		return !isRenewed
	}
	return slices.Contains(wrongSetup, code(err)) || bucket.IsMisconfigured(err)
}

// hasNoInstanceRole tells a host without a role from a metadata service that has not answered.
func hasNoInstanceRole(err error) bool {
	if strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		return true
	}
	response, ok := errors.AsType[*smithyhttp.ResponseError](err)
	return ok && response.HTTPStatusCode() == http.StatusNotFound
}
