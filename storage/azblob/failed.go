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

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// Error codes of Azure that the code branches on. A status is not enough: a missing container is 404, too.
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

// exists reports whether a server has refused to replace a blob.
func exists(err error) bool { return code(err) == codeExists || code(err) == codeCondition }

// failed converts an error of the SDK to one of package storage, with a hint. It keeps only a text of the cause: the SDK's
// errors print whole responses.
func failed(ctx context.Context, err error) error {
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

// wrongSetup are the error codes that only a person can end. InvalidAuthenticationInfo is not one: it is also the code
// for a token that has expired, which the SDK renews.
var wrongSetup = []string{
	"ContainerNotFound", "AuthenticationFailed", "AuthorizationFailure", "AuthorizationPermissionMismatch",
	"AuthorizationResourceTypeMismatch", "AuthorizationServiceMismatch", "AuthorizationSourceIPMismatch", "AuthorizationProtocolMismatch",
	"InsufficientAccountPermissions", "KeyBasedAuthenticationNotPermitted", "AccountIsDisabled", "AccountRequiresHttps",
}

// isPermanent reports whether waiting cannot mend an error of the SDK. An unknown error may pass.
func isPermanent(err error) bool {
	if e, ok := errors.AsType[*tokenError](err); ok {
		return e.isRefusal
	}
	_, hasExpired := errors.AsType[expiredError](err)
	return hasExpired || slices.Contains(wrongSetup, code(err)) || bucket.IsMisconfigured(err)
}

func explain(err error) (text, hint string) {
	if e, ok := errors.AsType[expiredError](err); ok {
		return e.Error(), "create a new SAS: az storage container generate-sas"
	}
	if e, ok := errors.AsType[*tokenError](err); ok {
		return e.Error(), wrongIdentity
	}
	if e, ok := errors.AsType[*azcore.ResponseError](err); ok {
		if e.ErrorCode == "" {
			return fmt.Sprintf("HTTP status %d, without an Azure error code", e.StatusCode), network.Foreign
		}
		return fmt.Sprintf("%.80s%s (HTTP status %d)", e.ErrorCode, message(e.RawResponse), e.StatusCode), hints[e.ErrorCode]
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		return bucket.Cause(e), network.Hint(err)
	}
	return firstLine(err.Error()), network.Hint(err)
}

// message returns the message in an error document, after a colon. The response to a HEAD request has none.
func message(response *http.Response) string {
	var document struct{ Message, AuthenticationErrorDetail, HeaderName string }
	if body, err := runtime.Payload(response); err != nil || xml.Unmarshal(body, &document) != nil || document.Message == "" {
		return ""
	}
	text := firstLine(document.Message)
	if detail := cmp.Or(document.HeaderName, document.AuthenticationErrorDetail); detail != "" {
		text += " (" + quoted.ReplaceAllString(firstLine(detail), "'…'") + ")"
	}
	text, _, _ = strings.Cut(text, "?") // a URL could have the SAS
	return ": " + text
}

// quoted matches a signature in the detail of an error.
var quoted = regexp.MustCompile(`'[^']*'?`)

// firstLine omits the ids of the request, which follow in more lines.
func firstLine(text string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return fmt.Sprintf("%.400s", strings.TrimSpace(line))
}

// namedTokens marks the errors of getting a token, most of which have no exported type.
type namedTokens struct {
	azcore.TokenCredential
	method method
}

func (n namedTokens) GetToken(ctx context.Context, o policy.TokenRequestOptions) (azcore.AccessToken, error) {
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
		_ = json.Unmarshal(body, &document) // without a description, the status remains
		failure.text = fmt.Sprintf("%s (HTTP status %d)", firstLine(document.Description), e.RawResponse.StatusCode)
		failure.isRefusal = slices.Contains(refusedClient, document.Code) && !slices.Contains(document.Numbers, staleAssertion)
	}
	return token, failure
}

// refusedClient are the error codes of OAuth 2.0 for a wrong secret or certificate, and for an unknown application.
var refusedClient = []string{"invalid_client", "unauthorized_client"}

// staleAssertion is the number of Entra ID's error for a federated token that has expired. kubelet renews that token.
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

// hints maps error codes of Azure to what a user can do.
var hints = map[string]string{
	"ContainerNotFound":         "etcdha does not create containers: create it, or check its name and account",
	"AuthenticationFailed":      wrongCredentials,
	"InvalidAuthenticationInfo": wrongCredentials + "; a token must come from the account's tenant",
	"AuthorizationFailure":      "the account's network rules may be blocking this host. If the rules allow this host, " + wrongCredentials,
	"AuthorizationPermissionMismatch": "these credentials lack a required permission: an identity needs a data role such as Storage " +
		"Blob Data Contributor, even if it has the Owner role. A SAS needs the permissions rcwdl (read, create, write, delete, list)",
	"KeyBasedAuthenticationNotPermitted": "the account does not allow access with account keys: use an Azure identity (see auth in " +
		"docs/storage.md)",
	"AccountIsDisabled":    "the owner has disabled this account",
	"AccountRequiresHttps": "use an endpoint with https://",
	"BlobArchived":         archived,
	"BlobBeingRehydrated":  archived,
	"ServerBusy":           "the server is throttling requests: try again later, or set rate-limit",
}

var network = bucket.Advice{
	Foreign:   "a proxy or a login page may be responding instead of Azure: check the proxy and the endpoint setting",
	Untrusted: "set ca-file to the CA that signed the server's certificate",
	Unknown:   "check the account name or the endpoint",
}
