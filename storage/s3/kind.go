package s3

import (
	"net/url"
	"strings"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/setting"
)

// Names of the secrets.
const (
	accessKey    = "accessKey"
	secretKey    = "secretKey"
	sessionToken = "sessionToken"
)

// Kind describes stores on S3.
var Kind = storage.Kind{
	Scheme:  "s3",
	Name:    "S3",
	Example: "s3://bucket/prefix?region=eu-central-1",
	Params:  new(Settings).query().Params(),
	Credentials: storage.Credentials{
		Secrets: []storage.Secret{
			{Name: accessKey, Needs: secretKey, Public: true},
			{Name: secretKey, Needs: accessKey},
			{Name: sessionToken, Needs: accessKey},
		},
		Rule:      "set accessKey and secretKey, or omit both to use the host's AWS configuration",
		Variables: []string{"AWS_*"},
		Locate:    locate,
		Resolve:   resolve,
		Usual:     "AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY",
		From: map[string][]string{
			accessKey: {"AWS_ACCESS_KEY_ID"}, secretKey: {"AWS_SECRET_ACCESS_KEY"}, sessionToken: {"AWS_SESSION_TOKEN"},
			"region": {"AWS_REGION", "AWS_DEFAULT_REGION"}, "endpoint": {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"}, "ca-file": {"AWS_CA_BUNDLE"},
		},
	},
	Help: storage.Help{
		Summary: "backups in a bucket: --s3-endpoint, --s3-region and others",
		Examples: `etcdha storage check s3://bucket/prefix --s3-region eu-central-1
etcdha snapshot save --store 's3://bucket/prefix?region=eu-central-1' --encrypt-to age1...
etcdha snapshot list --store s3://bucket/prefix --s3-endpoint https://s3.example.com:9000`,
		Text: `Each flag can also be set in the URL or environment: for --s3-region, use region=eu-central-1 or
ETCDHA_S3_REGION. Credentials are found in the usual places: in AWS_ACCESS_KEY_ID and
AWS_SECRET_ACCESS_KEY, in the files of the AWS CLI, or from the instance role.`,
		Lock: "lock-mode=COMPLIANCE&lock-for=30d; the bucket needs Object Lock, and the credentials need s3:GetObjectRetention",
	},
	Parse: func(u *url.URL) (shortURL, placeURL string, err error) {
		s, err := Parse(u)
		return s.String(), s.place().String(), err
	},
	Opener: func(o storage.OpenOptions) storage.Opener {
		return Opener{
			Now: o.Now, Log: o.Log, Random: o.Random,
			AccessKey: o.Secrets[accessKey], SecretKey: o.Secrets[secretKey], SessionToken: o.Secrets[sessionToken],
		}.Open
	},
}

// place returns a copy of s with only the settings that determine where objects are stored.
func (s Settings) place() Settings {
	return Settings{
		Bucket:   s.Bucket,
		Prefix:   s.Prefix,
		Endpoint: strings.TrimSuffix(s.Endpoint, "/"),
		Checksum: ChecksumCRC32,
		Retries:  setting.DefaultRetries,
		Timeout:  setting.DefaultTimeout,
	}
}
