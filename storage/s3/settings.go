package s3

import (
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcdha/etcdha/storage/internal/bucket"
	"github.com/etcdha/etcdha/storage/internal/setting"
)

// Settings are the settings of a store, without secrets. The [Opener] has the
// credentials.
type Settings struct {
	Bucket string
	Prefix string // prefix of every object, without leading or trailing slashes; may be empty

	Endpoint  string // URL of the server; if empty, the AWS configuration or its default applies
	Region    string // if empty, the region comes from the AWS configuration
	Profile   string
	PathStyle bool   // the bucket is part of the path, not of the host name
	CAFile    string // PEM file of CAs to trust in addition to the system CAs
	Proxy     string // URL of the proxy; if empty, HTTPS_PROXY applies

	SSE          types.ServerSideEncryption // empty if no server-side encryption is requested
	SSEKMSKeyID  string
	LockMode     types.ObjectLockMode // empty if no lock is requested
	LockFor      time.Duration        // lock duration, measured from the start of a Put
	StorageClass types.StorageClass   // "" means the server's default
	Checksum     string               // ChecksumCRC32 or ChecksumNone
	needChecksum bool                 // the user explicitly requested CRC-32, so the server must support it

	Retries   int           // attempts per request, including the first
	Timeout   time.Duration // longest time without progress on a connection
	RateLimit int64         // upload limit in bytes per second; 0 means none
}

// Values of the "checksum" setting.
const (
	ChecksumCRC32 = "crc32"
	ChecksumNone  = "none"
)

const notInURL = "credentials come from the environment, a profile or a role, never from a URL"

func (s *Settings) query() setting.Query {
	return setting.Query{
		Kind:        "S3",
		Credentials: notInURL,
		Settings: []setting.Setting{
			{Name: "endpoint", Usage: "`URL` of the S3 server", Want: "a URL such as https://s3.example.com:9000, without credentials",
				Value: setting.Text(&s.Endpoint, setting.IsServerURL)},
			{Name: "region", Usage: "`REGION` of the bucket", Want: "a name such as eu-central-1",
				Value: setting.Text(&s.Region, regionName.MatchString)},
			{Name: "profile", Usage: "`PROFILE` of the AWS configuration", Want: "a name", Value: setting.Text(&s.Profile, setting.IsLine)},
			{Name: "path-style", Usage: "put the bucket name in the request path instead of the host name", Bool: true, Want: "true or false",
				Value: setting.Toggle(&s.PathStyle)},
			setting.CAFile(&s.CAFile),
			setting.Proxy(&s.Proxy),
			{Name: "sse", Protects: true, Usage: "server-side encryption `ALGORITHM`: AES256, aws:kms or aws:kms:dsse",
				Want: "AES256, aws:kms or aws:kms:dsse",
				Value: setting.Text(&s.SSE,
					setting.OneOf(types.ServerSideEncryptionAes256, types.ServerSideEncryptionAwsKms, types.ServerSideEncryptionAwsKmsDsse))},
			{Name: "sse-kms-key-id", Protects: true, Usage: "`ID`, ARN or alias of the KMS key", Want: "the id, ARN or alias of a key",
				Value: setting.Text(&s.SSEKMSKeyID, setting.IsLine)},
			{Name: "lock-mode", Protects: true, Usage: "`MODE` of the object lock: GOVERNANCE or COMPLIANCE", Want: "GOVERNANCE or COMPLIANCE",
				Value: setting.Text(&s.LockMode, setting.OneOf(types.ObjectLockModeGovernance, types.ObjectLockModeCompliance))},
			setting.LockFor(&s.LockFor),
			{Name: "storage-class", Usage: "storage `CLASS`, such as STANDARD_IA", Want: "a class such as STANDARD_IA",
				Value: setting.Text(&s.StorageClass, className.MatchString)},
			{Name: "checksum", Usage: "`KIND`: crc32 to require a checksum, or none (default: crc32 if the server supports it)",
				Want: "crc32 or none", Value: checksumValue(s)},
			setting.Retries(&s.Retries),
			setting.Timeout(&s.Timeout),
			setting.RateLimit(&s.RateLimit),
		},
	}
}

// Parse parses a store URL of the form s3://bucket/prefix?name=value. [Kind] lists the valid names. Errors wrap
// [fail.ErrUsage], and never quote a setting's value.
func Parse(u *url.URL) (Settings, error) {
	s := Settings{
		Bucket:   u.Host,
		Prefix:   strings.Trim(u.Path, "/"),
		Checksum: ChecksumCRC32,
		Retries:  setting.DefaultRetries,
		Timeout:  setting.DefaultTimeout,
	}
	if err := s.checkLocation(u); err != nil {
		return Settings{}, err
	}

	if err := s.query().Parse(u.RawQuery); err != nil {
		return Settings{}, err
	}
	if err := s.checkConflicts(); err != nil {
		return Settings{}, err
	}
	return s, nil
}

// URL returns the URL that [Parse] parses into these settings. It omits defaults.
func (s Settings) URL() *url.URL { return s.query().URL("s3", s.Bucket, s.Prefix) }

func (s Settings) String() string { return s.URL().String() }

func (s Settings) wantsKMS() bool {
	return s.SSE == types.ServerSideEncryptionAwsKms || s.SSE == types.ServerSideEncryptionAwsKmsDsse
}

// prefixed returns the full name of an object in the bucket, including the store's prefix.
func (s Settings) prefixed(key string) string { return bucket.Name(s.Prefix, key) }
