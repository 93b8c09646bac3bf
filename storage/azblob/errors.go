package azblob

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// Azure error codes that need special handling. The HTTP status is not specific enough: both a missing blob and a
// missing container return 404.
const (
	codeNotFound  = "BlobNotFound"
	codeExists    = "BlobAlreadyExists"
	codeCondition = "ConditionNotMet"
	codeWrongSum  = "Md5Mismatch"
	codeImmutable = "BlobImmutableDueToPolicy"
	codeLegalHold = "BlobImmutableDueToLegalHold"
)

// code returns the server's error code, or "" if err does not come from a server.
func code(err error) string {
	if e, ok := errors.AsType[*azcore.ResponseError](err); ok {
		return e.ErrorCode
	}
	return ""
}

// isExist reports whether err means that the server refused to overwrite a blob.
func isExist(err error) bool { return code(err) == codeExists || code(err) == codeCondition }

// storageError converts an SDK error into an error of package storage, and adds a hint. It keeps only a short message,
// because the SDK's errors print entire responses.
func storageError(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case code(err) == codeNotFound:
		return storage.ErrNotExist
	}

	text, hint := explain(err)
	return bucket.Failure(fmt.Errorf("%w: %s", storage.ErrUnavailable, text), hint, isPermanent(err))
}

// wrongSetupCodes lists the error codes for problems that persist until a person fixes them. InvalidAuthenticationInfo
// is excluded, because it can also mean an expired token, which the SDK renews.
var wrongSetupCodes = []string{
	"ContainerNotFound", "AuthenticationFailed", "AuthorizationFailure", "AuthorizationPermissionMismatch",
	"AuthorizationResourceTypeMismatch", "AuthorizationServiceMismatch", "AuthorizationSourceIPMismatch", "AuthorizationProtocolMismatch",
	"InsufficientAccountPermissions", "KeyBasedAuthenticationNotPermitted", "AccountIsDisabled", "AccountRequiresHttps",
}

// isPermanent reports whether an SDK error will persist on later attempts. Unknown errors are considered transient.
func isPermanent(err error) bool {
	if e, ok := errors.AsType[*tokenError](err); ok {
		return e.isRefusal
	}
	_, hasExpired := errors.AsType[expiredError](err)
	return hasExpired || slices.Contains(wrongSetupCodes, code(err)) || bucket.IsMisconfigured(err)
}

func explain(err error) (text string, hint advice.Hint) {
	if e, ok := errors.AsType[expiredError](err); ok {
		return e.Error(), advice.Hintf("create a new SAS: %s", advice.Command("az storage container generate-sas"))
	}
	if e, ok := errors.AsType[*tokenError](err); ok {
		return e.Error(), advice.Prose(wrongIdentity)
	}
	if e, ok := errors.AsType[*azcore.ResponseError](err); ok {
		if e.ErrorCode == "" {
			return fmt.Sprintf("HTTP status %d, without an Azure error code", e.StatusCode), advice.Prose(networkAdvice.Foreign)
		}
		return fmt.Sprintf("%.80s%s (HTTP status %d)", e.ErrorCode, message(e.RawResponse), e.StatusCode), advice.Prose(hints[e.ErrorCode])
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		return bucket.Cause(e), advice.Prose(networkAdvice.Hint(err))
	}
	return firstLine(err.Error()), advice.Prose(networkAdvice.Hint(err))
}

// message returns the message from an error response, prefixed with ": ". It returns "" if there is no message, as for
// a HEAD request.
func message(response *http.Response) string {
	var document struct{ Message, AuthenticationErrorDetail, HeaderName string }
	if body, err := runtime.Payload(response); err != nil || xml.Unmarshal(body, &document) != nil || document.Message == "" {
		return ""
	}

	text := firstLine(document.Message)
	if detail := cmp.Or(document.HeaderName, document.AuthenticationErrorDetail); detail != "" {
		text += " (" + quoted.ReplaceAllString(firstLine(detail), "'…'") + ")"
	}

	text, _, _ = strings.Cut(text, "?") // the query of a quoted URL could contain the SAS
	return ": " + text
}

// quoted matches single-quoted text in an error's detail. Such text is redacted, because it can be a signature.
var quoted = regexp.MustCompile(`'[^']*'?`)

// firstLine returns the first line of an error message, cut to 400 characters. The remaining lines hold request IDs.
func firstLine(text string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return fmt.Sprintf("%.400s", strings.TrimSpace(line))
}

// tokenSource wraps a credential and converts its errors to [tokenError]. Most of the SDK's token errors have no exported type.
type tokenSource struct {
	azcore.TokenCredential
	method method
}

func (n tokenSource) GetToken(ctx context.Context, o policy.TokenRequestOptions) (azcore.AccessToken, error) {
	token, err := n.TokenCredential.GetToken(ctx, o)
	if err == nil {
		return token, nil
	}

	failure := &tokenError{method: n.method, text: firstLine(err.Error())}
	if e, ok := errors.AsType[*azidentity.AuthenticationFailedError](err); ok && e.RawResponse != nil {
		var document struct {
			Code        string `json:"error"`
			Description string `json:"error_description"`
			Numbers     []int  `json:"error_codes"`
		}

		body, _ := runtime.Payload(e.RawResponse)
		_ = json.Unmarshal(body, &document) // if parsing fails, the error still shows the HTTP status
		failure.text = fmt.Sprintf("%s (HTTP status %d)", firstLine(document.Description), e.RawResponse.StatusCode)
		failure.isRefusal = slices.Contains(refusedClientCodes, document.Code) && !slices.Contains(document.Numbers, staleAssertion)
	}
	return token, failure
}

// refusedClientCodes lists the OAuth 2.0 error codes for a wrong secret, a wrong certificate or an unknown application.
var refusedClientCodes = []string{"invalid_client", "unauthorized_client"}

// staleAssertion is Entra ID's error number for an expired federated token. The error is transient, because the kubelet
// renews the token.
const staleAssertion = 700024

type tokenError struct {
	method    method
	text      string
	isRefusal bool // Entra ID has refused these credentials, and will do so again
}

func (e *tokenError) Error() string {
	return fmt.Sprintf("no token for auth=%s: %s", e.method, e.text)
}

const (
	wrongIdentity = "check the credentials, and the auth, tenant-id and client-id settings; " +
		"docs/storage.md lists the variables for each method"
	wrongCredentials = "check the account, and its key or SAS; a SAS may have expired, or this host's clock may be wrong"
	archived         = "the blob is in the archive tier, perhaps because of a lifecycle rule: rehydrate it first, which takes hours"
)

// hints maps Azure error codes to advice for the user.
var hints = map[string]string{
	"ContainerNotFound":         "etcdha does not create containers: create it, or check its name and account",
	"AuthenticationFailed":      wrongCredentials,
	"InvalidAuthenticationInfo": wrongCredentials + "; a token must come from the account's tenant",
	"AuthorizationFailure":      "the account's network rules may be blocking this host. If the rules allow this host, " + wrongCredentials,
	"AuthorizationPermissionMismatch": "these credentials lack a required permission: " +
		"an identity needs a data role such as Storage Blob Data Contributor, even if it has the Owner role. " +
		"A SAS needs the permissions rcwdl (read, create, write, delete, list)",
	"KeyBasedAuthenticationNotPermitted": "the account does not allow access with account keys: " +
		"use an Azure identity (see auth in docs/storage.md)",
	"AccountIsDisabled":    "the owner has disabled this account",
	"AccountRequiresHttps": "use an endpoint with https://",
	"BlobArchived":         archived,
	"BlobBeingRehydrated":  archived,
	"ServerBusy":           "the server is throttling requests: try again later, or set rate-limit",
}

var networkAdvice = bucket.Advice{
	Foreign:   "a proxy or a login page may be responding instead of Azure: check the proxy and the endpoint setting",
	Untrusted: "set ca-file to the CA that signed the server's certificate",
	Unknown:   "check the account name or the endpoint",
}
