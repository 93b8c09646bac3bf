package azblob

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

const (
	// apiVersion is the version of the Azure API to request. It covers every feature that this package uses. The SDK
	// defaults to its newest version, which Azurite and Azure Stack Hub reject.
	apiVersion = "2021-12-02"

	// firstWait is the delay before the first retry. It matches the SDK's default.
	firstWait = 800 * time.Millisecond

	protocol bucket.Protocol = "Azure Blob Storage"
)

func (s *store) newClient(l login) (*container.Client, error) {
	roots, err := bucket.Roots(s.caFile)
	if err != nil {
		return nil, fmt.Errorf("setting ca-file: %w", err)
	}

	transport := &http.Transport{ExpectContinueTimeout: time.Second}
	bucket.Configure(transport, roots, s.proxy, s.timeout, s.rateLimit)

	// Do not follow redirects. Another server would receive the objects and the credentials, and could pose as the store.
	client := &http.Client{
		Transport:     bucket.Pace(transport),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}

	// A MaxRetries of -1 disables retries; 0 would select the SDK's default.
	retry := policy.RetryOptions{MaxRetries: cmp.Or(int32(s.retries-1), -1), RetryDelay: firstWait, MaxRetryDelay: s.retryWait}

	sender := &sender{client: client, now: s.now}
	s.sender = sender
	o := &container.ClientOptions{ClientOptions: azcore.ClientOptions{
		Transport: sender, Retry: retry, PerCallPolicies: []policy.Policy{apiVersionPolicy{}},
	}}
	o.Retry.ShouldRetry = shouldRetry

	containerURL := l.endpoint + "/" + s.container
	switch l.method {
	case byKey:
		if l.account == "" {
			return nil, fail.WithHint(fail.Usagef("an account key is set, but the storage account name is missing"),
				"add account=NAME to the store URL, or set AZURE_STORAGE_ACCOUNT")
		}

		key, err := container.NewSharedKeyCredential(l.account, strings.Trim(l.credentials[byKey], `"' `))
		if err != nil {
			return nil, fail.WithHint(fail.Usagef("the account key is not valid base64"),
				"to print the key, run: %s", advice.Command("az storage account keys list"))
		}
		return container.NewClientWithSharedKeyCredential(containerURL, key, o)
	case bySAS:
		sender.sas, err = parseSAS(l.credentials[bySAS])
		if err != nil {
			return nil, err
		}

		sender.expires = expiryOf(sender.sas)
		if left := sender.expires.Sub(s.now()); 0 < left && left < expiryWarning {
			s.log.Warn("the SAS token expires soon", "store", s.String(), "end", sender.expires.Format(time.RFC3339))
		}
		return container.NewClientWithNoCredential(containerURL, o)
	}

	tokens, err := l.tokens(azcore.ClientOptions{Transport: client, Retry: retry})
	if err != nil {
		return nil, fail.WithHint(fail.Usagef("auth=%s: %w", l.method, err), wrongIdentity)
	}
	return container.NewClient(containerURL, tokenSource{tokens, l.method}, o)
}

// apiVersionPolicy sets [apiVersion] on a request before it is signed. The SDK has an option for the version, but the
// container client rejects that option.
type apiVersionPolicy struct{}

func (apiVersionPolicy) Do(r *policy.Request) (*http.Response, error) {
	r.Raw().Header["x-ms-version"] = []string{apiVersion} //nolint:staticcheck // the SDK has set it in lower case
	return r.Next()
}

// sender is the HTTP transport that sends each attempt of a request. It appends the shared access signature (SAS)
// itself, so that the SDK never sees the SAS and cannot leak it in an error.
type sender struct {
	client  *http.Client
	now     func() time.Time
	sas     string    // shared access signature, as a URL query string
	expires time.Time // when the SAS expires; zero if unknown

	hierarchical atomic.Bool // set once a response shows that the account has a hierarchical namespace
}

func (s *sender) Do(r *http.Request) (*http.Response, error) {
	if late := bucket.Late(r.Context()); late != nil {
		return nil, &canceledError{late}
	}

	signed := r
	if s.sas != "" {
		signed = r.Clone(r.Context())
		signed.URL.RawQuery = strings.TrimPrefix(r.URL.RawQuery+"&"+s.sas, "&")
	}

	response, err := s.client.Do(signed)
	if e, ok := errors.AsType[*url.Error](err); ok {
		e.URL = r.URL.String()
	}
	if err != nil {
		return nil, err
	}

	response.Request = r
	if response.Header.Get("X-Ms-Resource-Type") != "" {
		s.hierarchical.Store(true)
	}

	err = s.checkExpiry(response)
	if err == nil {
		err = checkResponse(response)
	}
	if err != nil {
		response.Body.Close()
		return nil, err
	}
	return response, nil
}

// checkResponse rejects a response that is not from Azure. It accepts the error page of a busy proxy, so that the
// request is retried.
func checkResponse(response *http.Response) error {
	r := response.Request
	reads := (r.Method == http.MethodGet || r.Method == http.MethodHead) && !r.URL.Query().Has("comp")
	if reads && response.StatusCode/100 == 2 { // the body is the blob's content, not an XML document
		return protocol.CheckObject(response)
	}

	if response.StatusCode == http.StatusNotModified { // the SDK would mistake this response for an empty blob
		return protocol.Foreign("it has status 304 Not Modified, which is not a valid response to this request")
	}

	isRetried := slices.Contains(retryStatuses, response.StatusCode)
	if err := protocol.CheckDocument(response); err != nil && (!bucket.IsForeign(err) || !isRetried) {
		return err
	}
	return nil
}

// canceledError is the error of a request whose caller's context is done.
type canceledError struct{ error }

// retryStatuses lists the HTTP status codes after which a request is retried.
var retryStatuses = []int{
	http.StatusRequestTimeout, http.StatusTooManyRequests,
	http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
}

func shouldRetry(response *http.Response, err error) bool {
	if err == nil {
		// A checksum mismatch is retried too, because the data was corrupted in transit.
		return slices.Contains(retryStatuses, response.StatusCode) || response.Header.Get("X-Ms-Error-Code") == codeWrongSum
	}

	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, late := errors.AsType[*canceledError](err)
	_, expired := errors.AsType[expiredError](err)
	isLasting := untrusted || expired || bucket.IsForeign(err)
	return !isLasting && !late && !errors.Is(err, bucket.ErrGaveUp)
}
