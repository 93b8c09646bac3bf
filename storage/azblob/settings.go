package azblob

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage/internal/bucket"
	"github.com/etcdha/etcdha/storage/internal/setting"
)

const (
	scheme   = "azblob"
	kindName = "Azure"
	form     = "an Azure store URL has the form azblob://container/prefix?account=NAME"
	notInURL = "credentials come from the environment or an identity, never from a URL; a SAS goes into AZURE_STORAGE_SAS_TOKEN"
)

// settings holds the values from a store's URL. It contains no secrets.
type settings struct {
	container string
	prefix    string // without leading or trailing slashes; may be empty

	account  string
	endpoint string // URL of the account's blob service
	auth     method // if empty, the first method that has credentials is used
	tenantID string
	clientID string
	caFile   string
	proxy    string

	lockMode blob.ImmutabilityPolicySetting
	lockFor  time.Duration // lock duration, measured from the start of a Put
	tier     blob.AccessTier
	checksum string // "" means md5

	retries   int
	timeout   time.Duration
	rateLimit int64
}

var (
	containerName = regexp.MustCompile(`^[a-z0-9](-?[a-z0-9])+$`)
	accountName   = regexp.MustCompile(`^[a-z0-9]{3,24}$`)
	identifier    = regexp.MustCompile(`^[A-Za-z0-9.-]+$`) // a GUID, or the domain of a tenant
)

func (s *settings) query() setting.Query {
	return setting.Query{
		Kind:        kindName,
		Credentials: notInURL,
		Settings: []setting.Setting{
			{Name: "account", Usage: "`NAME` of the storage account", Want: "3 to 24 lowercase letters and digits",
				Value: setting.Text(&s.account, accountName.MatchString)},
			{Name: "endpoint", Usage: "`URL` of the account's blob service, for a sovereign cloud or Azurite",
				Want:  "a URL such as https://myaccount.blob.core.usgovcloudapi.net, without credentials",
				Value: setting.Text(&s.endpoint, setting.IsServerURL)},
			{Name: "auth", Usage: "`METHOD` of signing in: " + methodNames, Want: methodNames,
				Value: oneOf(&s.auth, byKey, bySAS, bySecret, byCertificate, byWorkload, byManaged, byCLI)},
			{Name: "tenant-id", Usage: "`ID` of the Microsoft Entra tenant", Want: "a GUID or a domain",
				Value: setting.Text(&s.tenantID, identifier.MatchString)},
			{Name: "client-id", Usage: "`ID` of the application, or of a user-assigned managed identity",
				Want: "a GUID", Value: setting.Text(&s.clientID, identifier.MatchString)},
			setting.CAFile(&s.caFile),
			setting.Proxy(&s.proxy),
			{Name: "lock-mode", Protects: true, Usage: "`MODE` of a blob's immutability policy: Locked or Unlocked",
				Want:  "Locked (the lock cannot be shortened) or Unlocked",
				Value: oneOf(&s.lockMode, blob.ImmutabilityPolicySettingLocked, blob.ImmutabilityPolicySettingUnlocked)},
			setting.LockFor(&s.lockFor),
			{Name: "tier", Usage: "access `TIER`: Hot, Cool or Cold", Want: "Hot, Cool or Cold",
				Value: oneOf(&s.tier, blob.AccessTierHot, blob.AccessTierCool, blob.AccessTierCold, blob.AccessTierArchive)},
			{Name: "checksum", Usage: "`KIND`: md5 or none (default: md5)", Want: "md5 or none", Value: oneOf(&s.checksum, "md5", "none")},
			setting.Retries(&s.retries),
			setting.Timeout(&s.timeout),
			setting.RateLimit(&s.rateLimit),
		},
	}
}

// oneOf returns a Value that accepts only the given words. Like the Azure CLI, it ignores case.
func oneOf[T ~string](field *T, words ...T) setting.Value {
	return setting.Value{
		Get: func() string { return string(*field) },
		Set: func(v string) bool {
			i := slices.IndexFunc(words, func(w T) bool { return strings.EqualFold(string(w), v) })
			if i >= 0 {
				*field = words[i]
			}
			return i >= 0
		},
	}
}

func defaults(container, prefix string) settings {
	return settings{container: container, prefix: prefix, retries: setting.DefaultRetries, timeout: setting.DefaultTimeout}
}

// parse parses a store URL of the form azblob://container/prefix?name=value. Errors wrap [fail.ErrUsage], and never
// quote a setting's value.
func parse(u *url.URL) (settings, error) {
	s := defaults(u.Host, strings.Trim(u.Path, "/"))
	if err := s.checkLocation(u); err != nil {
		return settings{}, err
	}

	if err := s.query().Parse(u.RawQuery); err != nil {
		return settings{}, err
	}
	if err := s.checkConflicts(); err != nil {
		return settings{}, err
	}

	s.endpoint = strings.TrimRight(s.endpoint, "/")
	return s, nil
}

func (s *settings) checkLocation(u *url.URL) error {
	switch {
	case u.User != nil, u.Query().Has("sig"):
		return fail.WithHint(fail.Usagef("the Azure URL contains credentials"), notInURL)
	case u.Opaque != "", u.Fragment != "":
		return fail.WithHint(fail.Usagef("not an Azure store URL"), form)
	case strings.ContainsAny(s.container, ".:"):
		return fail.WithHint(fail.Usagef("the Azure URL contains a server address instead of a container name"), form)
	case !containerName.MatchString(s.container), len(s.container) < 3, len(s.container) > 63:
		return fail.WithHint(fail.Usagef("the Azure URL has no valid container name"),
			"a container name must be 3 to 63 lowercase letters, digits and single dashes; "+form)
	}
	return bucket.CheckPrefix(kindName, s.prefix)
}

// checkConflicts returns an error for settings that contradict each other.
func (s *settings) checkConflicts() error {
	switch endpointAccount := accountOf(s.endpoint); {
	case s.lockMode != "" && s.lockFor == 0:
		return fail.Usagef("Azure setting lock-mode needs lock-for")
	case s.lockMode == "" && s.lockFor != 0:
		return fail.Usagef("Azure setting lock-for needs lock-mode")
	case s.tier == blob.AccessTierArchive:
		return fail.WithHint(fail.Usagef("Azure setting tier: archived blobs cannot be read immediately"),
			"verification and restores need immediate access to backups: use Cold as the tier instead of Archive")
	case s.account != "" && endpointAccount != "" && endpointAccount != s.account:
		return fail.Usagef("the Azure account and endpoint settings refer to different accounts")
	}
	return nil
}

func (s *settings) usesChecksum() bool { return s.checksum != "none" }

func (s settings) String() string { return s.query().URL(scheme, s.container, s.prefix).String() }

// place returns the store's canonical URL. It contains only the settings that determine where objects are stored.
func (s settings) place() string {
	p := defaults(s.container, s.prefix)
	switch account := accountOf(s.endpoint); {
	case account == "":
		p.account = s.account
		p.endpoint = s.endpoint
	case s.endpoint == publicEndpoint(account):
		p.account = account
	default:
		p.endpoint = s.endpoint
	}
	return p.String()
}

const publicSuffix = "core.windows.net"

func publicEndpoint(account string) string { return "https://" + account + ".blob." + publicSuffix }

// accountOf returns the account name in an endpoint URL, or "" if there is none. Azure puts the account in the host
// name, and Azurite puts it in the path.
func accountOf(endpoint string) string {
	u, err := url.Parse(endpoint)
	if err != nil {
		return ""
	}

	name := strings.Trim(u.Path, "/")
	if strings.Contains(u.Hostname(), ".blob.") {
		name, _, _ = strings.Cut(u.Hostname(), ".")
	}

	// The suffix "-secondary" selects the account's replica in another region.
	name = strings.TrimSuffix(name, "-secondary")
	if accountName.MatchString(name) {
		return name
	}
	return ""
}
