package s3

import (
	"net"
	"net/url"
	"regexp"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage/internal/bucket"
	"github.com/etcdha/etcdha/storage/internal/setting"
)

var (
	// bucketName matches a valid bucket name. It accepts the legacy names that Amazon allowed in us-east-1 until 2018,
	// because other servers still allow them. It also accepts Ceph's TENANT:BUCKET. The SDK puts a bucket name into the
	// host name only if it is valid there.
	bucketName = regexp.MustCompile(`^([A-Za-z0-9_]*:)?[A-Za-z0-9._-]{3,255}$`)

	// hostPort matches a trailing port, which shows that the user gave a server address instead of a bucket name.
	hostPort = regexp.MustCompile(`:[0-9]{1,5}$`)

	regionName = regexp.MustCompile(`^[A-Za-z0-9-]{1,64}$`)
	className  = regexp.MustCompile(`^[A-Z][A-Z0-9_]{0,63}$`)
)

// checksumValue returns the Value for the "checksum" setting. It records whether crc32 was explicitly requested or is
// just the default.
func checksumValue(s *Settings) setting.Value {
	v := setting.Text(&s.Checksum, setting.OneOf(ChecksumCRC32, ChecksumNone))
	return setting.Value{
		Get: func() string {
			if s.Checksum == ChecksumCRC32 && !s.needChecksum {
				return ""
			}
			return v.Get()
		},
		Set: func(given string) bool {
			s.needChecksum = given == ChecksumCRC32
			return v.Set(given)
		},
	}
}

// checkLocation validates the form of the URL, the bucket name and the prefix.
func (s *Settings) checkLocation(u *url.URL) error {
	const form = "an S3 store URL has the form s3://bucket/prefix?setting=value"
	switch {
	case u.User != nil:
		return fail.WithHint(fail.Usagef("the S3 URL contains credentials"), notInURL)
	case u.Scheme != "s3", u.Opaque != "", u.Fragment != "":
		return fail.WithHint(fail.Usagef("not an S3 store URL"), form)
	case hostPort.MatchString(s.Bucket):
		return fail.WithHint(fail.Usagef("the S3 URL contains a server address instead of a bucket name"),
			"put the server address in the endpoint setting: s3://bucket/prefix?endpoint=https://SERVER:PORT")
	case !bucketName.MatchString(s.Bucket), net.ParseIP(s.Bucket) != nil:
		return fail.WithHint(fail.Usagef("the S3 URL has no valid bucket name"), form)
	}
	return bucket.CheckPrefix("S3", s.Prefix)
}

// checkConflicts returns an error for settings that contradict each other.
func (s *Settings) checkConflicts() error {
	switch {
	case s.LockMode != "" && s.LockFor == 0:
		return fail.Usagef("S3 setting lock-mode needs lock-for")
	case s.LockMode == "" && s.LockFor != 0:
		return fail.Usagef("S3 setting lock-for needs lock-mode")
	case s.SSEKMSKeyID != "" && !s.wantsKMS():
		return fail.Usagef("S3 setting sse-kms-key-id needs sse=%s", types.ServerSideEncryptionAwsKms)
	case s.LockMode != "" && s.Checksum == ChecksumNone:
		return fail.Usagef("S3 settings lock-mode and checksum=none cannot be used together: S3 locks only objects with a checksum")
	case s.StorageClass == types.StorageClassGlacier, s.StorageClass == types.StorageClassDeepArchive:
		return fail.WithHint(fail.Usagef("S3 setting storage-class: archived objects cannot be read immediately"),
			"verification and restores need immediate access to backups: use GLACIER_IR")
	}
	return nil
}
