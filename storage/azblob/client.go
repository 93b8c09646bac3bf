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

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

const (
	// apiVersion has all that this package uses. The SDK would ask for its newest one, which Azurite and Azure Stack Hub refuse.
	apiVersion = "2021-12-02"

	// firstWait is the wait after the first attempt, as in the SDK.
	firstWait = 800 * time.Millisecond

	// idleConnections are kept for the parts of an upload, and for the small reads of a daemon.
	idleConnections = 16

	protocol bucket.Protocol = "Azure Blob Storage"
)

func (s *store) newClient(l login) (*container.Client, error) {
	roots, err := bucket.Roots(s.caFile)
	if err != nil {
		return nil, fmt.Errorf("setting ca-file: %w", err)
	}
	transport := &http.Transport{MaxIdleConnsPerHost: idleConnections, ExpectContinueTimeout: time.Second}
	bucket.Configure(transport, roots, s.proxy, s.timeout, s.rateLimit)
	// Another server would receive the objects and the credentials, and its responses would count as those of the store.
	client := &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	retry := policy.RetryOptions{MaxRetries: cmp.Or(int32(s.retries-1), -1), RetryDelay: firstWait, MaxRetryDelay: s.retryWait} // 0 would mean the default

	sender := &sender{client: client, now: s.now}
	s.sender = sender
	o := &container.ClientOptions{ClientOptions: azcore.ClientOptions{Transport: sender, Retry: retry, PerCallPolicies: []policy.Policy{versioned{}}}}
	o.Retry.ShouldRetry = shouldRetry
	at := l.endpoint + "/" + s.container
	switch l.method {
	case byKey:
		if l.account == "" {
			return nil, fail.WithHint(fail.Usagef("an account key is set, but the storage account name is missing"),
				"add account=NAME to the store URL, or set AZURE_STORAGE_ACCOUNT")
		}
		key, err := container.NewSharedKeyCredential(l.account, strings.Trim(l.credentials[byKey], `"' `))
		if err != nil {
			return nil, fail.WithHint(fail.Usagef("the account key is not valid base64"),
				"to print the key, run: az storage account keys list")
		}
		return container.NewClientWithSharedKeyCredential(at, key, o)
	case bySAS:
		if sender.sas, err = parseSAS(l.credentials[bySAS]); err != nil {
			return nil, err
		}
		sender.expires = expiryOf(sender.sas)
		if left := sender.expires.Sub(s.now()); 0 < left && left < expiryWarning {
			s.log.Warn("the SAS ends soon", "store", s.String(), "end", sender.expires.Format(time.RFC3339))
		}
		return container.NewClientWithNoCredential(at, o)
	}
	tokens, err := l.tokens(azcore.ClientOptions{Transport: client, Retry: retry})
	if err != nil {
		return nil, fail.WithHint(fail.Usagef("auth=%s: %w", l.method, err), wrongIdentity)
	}
	return container.NewClient(at, namedTokens{tokens, l.method}, o)
}

// versioned sets [apiVersion] before a request is signed. The SDK has an option for it, which this client refuses.
type versioned struct{}

func (versioned) Do(r *policy.Request) (*http.Response, error) {
	r.Raw().Header["x-ms-version"] = []string{apiVersion} //nolint:staticcheck // the SDK has set it in lower case
	return r.Next()
}

// sender sends each attempt of a request. Only it knows the SAS, so that no URL in an error has it.
type sender struct {
	client  *http.Client
	now     func() time.Time
	sas     string    // a query
	expires time.Time // of the SAS; zero: not known

	hierarchical atomic.Bool // a response has shown that the account has real directories
}

func (s *sender) Do(r *http.Request) (*http.Response, error) {
	if late := bucket.Late(r.Context()); late != nil {
		return nil, &stopped{late}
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
		err = check(response)
	}
	if err != nil {
		response.Body.Close()
		return nil, err
	}
	return response, nil
}

// check refuses a response that is not from Azure. It lets the error page of a busy proxy pass, so that the request is repeated.
func check(response *http.Response) error {
	r := response.Request
	reads := (r.Method == http.MethodGet || r.Method == http.MethodHead) && !r.URL.Query().Has("comp")
	if reads && response.StatusCode/100 == 2 { // the body is the blob, not a document
		return protocol.CheckObject(response)
	}
	if response.StatusCode == http.StatusNotModified { // the SDK would take it for an empty blob
		return protocol.Foreign("it has status 304 Not Modified, which is not a valid response to this request")
	}
	if err := protocol.CheckDocument(response); err != nil && (!bucket.IsForeign(err) || !slices.Contains(passing, response.StatusCode)) {
		return err
	}
	return nil
}

// stopped is the error of a request whose caller has given up.
type stopped struct{ error }

// passing are the statuses after which a request is repeated.
var passing = []int{
	http.StatusRequestTimeout, http.StatusTooManyRequests,
	http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
}

func shouldRetry(response *http.Response, err error) bool {
	if err == nil {
		return slices.Contains(passing, response.StatusCode) || response.Header.Get("X-Ms-Error-Code") == codeWrongSum // damaged on the way
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, late := errors.AsType[*stopped](err)
	_, expired := errors.AsType[expiredError](err)
	return !untrusted && !late && !expired && !bucket.IsForeign(err)
}
