// Package azblob keeps objects as block blobs in a container of Azure Blob Storage.
//
// Each blob is created by one conditional request, so it is always complete and never overwrites another blob. Every upload
// stores a unique ID in the blob's metadata. If a response is lost, the ID shows which upload created the blob. Before
// Put returns, it verifies the requested checksum, tier and immutability.
//
// Azure cannot abort an upload. The blocks of a failed Put do not appear in listings, and Azure drops them after a week.
package azblob

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"sync"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// Kind describes stores in Azure Blob Storage.
var Kind = storage.Kind{
	Scheme:  scheme,
	Name:    kindName,
	Example: "azblob://container/prefix?account=myaccount",
	Params:  new(settings).query().Params(),
	Credentials: storage.Credentials{
		Secrets: []storage.Secret{
			{Name: accountKey}, {Name: sasToken}, {Name: connectionString}, {Name: clientSecret}, {Name: clientCertificate, File: true},
		},
		Alternatives: true,
		Rule:         "set only one kind of credentials, or omit them all to use the environment variables",
		Variables:    []string{"AZURE_STORAGE_*", "AZURE_CLIENT_*", "AZURE_TENANT_ID", "AZURE_AUTHORITY_HOST", "AZCOPY_*"},
		Files:        []string{"AZURE_CLIENT_CERTIFICATE_PATH", "AZCOPY_SPA_CERT_PATH", "AZURE_FEDERATED_TOKEN_FILE"},
		Usual:        "AZURE_STORAGE_CONNECTION_STRING, or AZURE_STORAGE_ACCOUNT and AZURE_STORAGE_KEY",
		From:         fromVariables,
	},
	Help: storage.Help{
		Summary: "backups in Azure Blob Storage: --azblob-account, --azblob-auth and others",
		Examples: `etcdha storage check azblob://container/prefix --azblob-account myaccount
etcdha snapshot list --store 'azblob://container/prefix?account=myaccount&auth=managed'`,
		Text: `Each flag can also be set in the URL or environment: for --azblob-tier, use tier=Cool or
ETCDHA_AZBLOB_TIER. Credentials come from the variables used by az, azcopy and Azure's SDKs, such as
AZURE_STORAGE_CONNECTION_STRING, AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN and AZURE_CLIENT_SECRET.
Set auth=managed to use the host's managed identity, or auth=cli to use your az login.`,
		Lock: "lock-mode=Locked&lock-for=30d; the container needs version-level immutability. " +
			"If the whole container already has an immutability policy, etcdha cannot detect that policy",
	},
	Parse: func(u *url.URL) (shortURL, placeURL string, err error) {
		s, err := parse(u)
		return s.String(), s.place(), err
	},
	Opener: func(o storage.OpenOptions) storage.Opener {
		return opener{log: o.Log, now: o.Now, random: o.Random, secrets: o.Secrets, retryWait: bucket.MaxRetryWait}.open
	},
}

// fromVariables maps each secret and parameter to its environment variables. See [storage.Credentials.From].
var fromVariables = map[string][]string{
	connectionString:  {"AZURE_STORAGE_CONNECTION_STRING"},
	accountKey:        {"AZURE_STORAGE_KEY"},
	sasToken:          {"AZURE_STORAGE_SAS_TOKEN"},
	clientSecret:      {"AZURE_CLIENT_SECRET", "AZCOPY_SPA_CLIENT_SECRET"},
	clientCertificate: {"AZURE_CLIENT_CERTIFICATE_PATH", "AZCOPY_SPA_CERT_PATH"},
	"account":         {"AZURE_STORAGE_ACCOUNT"},
	"endpoint":        {"AZURE_STORAGE_SERVICE_ENDPOINT", "AZURE_STORAGE_ACCOUNT_URL"},
	"tenant-id":       {"AZURE_TENANT_ID", "AZCOPY_TENANT_ID"},
	"client-id":       {"AZURE_CLIENT_ID", "AZCOPY_SPA_APPLICATION_ID"},
}

type opener struct {
	now       func() time.Time
	random    io.Reader
	log       *slog.Logger      // may be nil
	secrets   map[string]string // if empty, the secrets come from the environment
	retryWait time.Duration     // maximum delay between retries
}

// open opens the store at u without sending a request. It never creates a container, because a backup tool should not
// choose the container's policies.
func (o opener) open(_ context.Context, u *url.URL, _ bool) (storage.Store, error) {
	settings, err := parse(u)
	if err != nil {
		return nil, err
	}

	login, err := findLogin(settings, o.secrets)
	if err != nil {
		return nil, err
	}
	settings.account = login.account
	settings.endpoint = login.endpoint

	s := &store{settings: settings, now: o.now, retryWait: o.retryWait, uploader: bucket.NewUploader(o.random, settings.rateLimit)}
	s.log = cmp.Or(o.log, slog.New(slog.DiscardHandler))
	s.dotWarning = new(sync.Once)

	s.client, err = s.newClient(login)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s, err)
	}
	return s, nil
}

// store keeps objects under a prefix of an Azure container. It implements [storage.Store].
type store struct {
	settings
	client     *container.Client
	sender     *sender
	log        *slog.Logger
	dotWarning *sync.Once
	uploader   *bucket.Uploader
	now        func() time.Time
	retryWait  time.Duration
}

var (
	_ storage.DirLister    = (*store)(nil)
	_ storage.BatchDeleter = (*store)(nil)
	_ storage.Browser      = (*store)(nil)
	_ storage.Versioner    = (*store)(nil)
	_ storage.LockExtender = (*store)(nil)
	_ storage.Expirer      = (*store)(nil)
	_ storage.Ranger       = (*store)(nil)
	_ storage.Locker       = (*store)(nil)
	_ storage.Clock        = (*store)(nil)
	_ storage.Prober       = (*store)(nil)
)

// String returns the store's URL. It includes the account or endpoint, even if that setting came from the environment.
func (s *store) String() string { return s.place() }

func (s *store) blob(key string) *blockblob.Client {
	return s.client.NewBlockBlobClient(bucket.Name(s.prefix, key))
}

// value returns *p, or the zero value if p is nil. The SDK uses nil for fields that a response omits.
func value[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

// nilIfZero returns a pointer to v, or nil for the zero value. The SDK would send an empty header for a pointer to a zero value.
func nilIfZero[T comparable](v T) *T {
	if v == *new(T) {
		return nil
	}
	return &v
}
