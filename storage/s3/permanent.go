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

// Error codes for problems that persist until a person fixes them.
var (
	// wrongSetupCodes lists the error codes for a wrong bucket, region or policy. TemporaryRedirect is excluded,
	// because it stops once the DNS records of a new bucket have propagated.
	wrongSetupCodes = []string{
		codeNoSuchBucket, "InvalidBucketName", codeDenied, "AllAccessDisabled", "SignatureDoesNotMatch",
		"PermanentRedirect", "AuthorizationHeaderMalformed", "IllegalLocationConstraintException",
	}

	// refusedKeyCodes lists the error codes for unknown or expired credentials. These errors are permanent unless the
	// credentials are of a kind that the SDK renews.
	refusedKeyCodes = []string{
		"InvalidAccessKeyId", "InvalidToken", "InvalidTokenId", codeExpired, "Unauthorized", codeUnknownUser, codeForbidden,
	}

	// deniedRoleCodes lists the error codes with which STS permanently denies a role. InvalidIdentityToken is excluded,
	// because STS may just have failed to reach the token's issuer. ExpiredTokenException is excluded, because the
	// kubelet renews the token.
	deniedRoleCodes = []string{codeDenied, "InvalidClientTokenId", "SignatureDoesNotMatch", "ValidationError", "RegionDisabledException"}
)

// isPermanent reports whether an SDK error will persist on later attempts. Unknown errors are considered transient.
func isPermanent(err error) bool {
	if isNoCredentials(err) {
		return hasNoInstanceRole(err)
	}
	if refusal, ok := errors.AsType[smithy.APIError](err); ok && fromTokenService(err) {
		return slices.Contains(deniedRoleCodes, refusal.ErrorCode())
	}
	if slices.Contains(refusedKeyCodes, code(err)) {
		_, isRenewed := errors.AsType[renewableError](err)
		return !isRenewed
	}
	return slices.Contains(wrongSetupCodes, code(err)) || bucket.IsMisconfigured(err)
}

// hasNoInstanceRole reports whether this host definitely has no instance role. It returns false if the metadata service
// merely failed to respond.
func hasNoInstanceRole(err error) bool {
	if strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		return true
	}
	response, ok := errors.AsType[*smithyhttp.ResponseError](err)
	return ok && response.HTTPStatusCode() == http.StatusNotFound
}
