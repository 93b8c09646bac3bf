package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/logging"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// anyRegion is the placeholder region for servers without regions. Request signatures always need a region.
const anyRegion = "us-east-1"

// newClient returns an S3 client for the settings. Missing credentials and settings come from the standard AWS sources:
// the environment, shared files, web identity and the instance role.
func (o Opener) newClient(ctx context.Context, s Settings) (*s3.Client, error) {
	httpClient, err := newHTTPClient(s)
	if err != nil {
		return nil, err
	}

	wait := cmp.Or(o.retryWait, bucket.MaxRetryWait)
	load := func(ctx context.Context) (aws.Config, error) {
		return loadConfig(ctx,
			config.WithCredentialsProvider(o.credentials()),
			config.WithRegion(s.Region),
			config.WithSharedConfigProfile(s.Profile),
			config.WithHTTPClient(httpClient),
			config.WithRetryer(func() aws.Retryer { return newRetryer(s.Retries, wait) }))
	}

	files := statSharedFiles()
	cfg, err := load(ctx)
	if err != nil {
		return nil, err
	}
	keys := &renewingCredentials{load: load, provider: cfg.Credentials, files: files}

	client := s3.NewFromConfig(cfg, func(o *s3.Options) {
		if c, ok := cfg.HTTPClient.(*awshttp.BuildableClient); ok {
			o.HTTPClient = &http.Client{Transport: bucket.Pace(c.GetTransport()), CheckRedirect: followToTLS}
		}

		o.Credentials = keys
		o.APIOptions = append(o.APIOptions, checkResponses, withoutAcceptEncoding, withoutLateAttempts, keys.renewExpired)
		if !aws.IsCredentialsProvider(cfg.Credentials, credentials.StaticCredentialsProvider{}) {
			o.APIOptions = append(o.APIOptions, markRenewable)
		}

		if s.Endpoint != "" {
			o.BaseEndpoint = &s.Endpoint
		}
		if o.Region == "" && o.BaseEndpoint != nil {
			o.Region = anyRegion
		}

		o.UsePathStyle = s.PathStyle
		o.RetryMaxAttempts = s.Retries
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
	})

	if client.Options().Region == "" {
		return nil, fail.WithHint(fail.Usagef("no region is set for bucket %s", s.Bucket),
			"set the region in the store URL, in AWS_REGION, or in your AWS profile")
	}
	return client, nil
}

func loadConfig(ctx context.Context, options ...func(*config.LoadOptions) error) (aws.Config, error) {
	if err := checkFileSizes(); err != nil {
		return aws.Config{}, err
	}

	cfg, err := readConfig(ctx, options...)
	if err != nil {
		return cfg, fail.As(fail.ErrPermanent, storageError(ctx, fmt.Errorf("read the AWS configuration: %w", err)))
	}
	return cfg, nil
}

// checkFileSizes must be called before [readConfig], which reads files of any size.
func checkFileSizes() error {
	trimVariables()
	return textfile.CheckSize(os.Getenv("AWS_CA_BUNDLE"), os.Getenv("AWS_CONFIG_FILE"), os.Getenv("AWS_SHARED_CREDENTIALS_FILE"))
}

func readConfig(ctx context.Context, options ...func(*config.LoadOptions) error) (aws.Config, error) {
	return config.LoadDefaultConfig(ctx, append(options,
		config.WithDefaultsMode(aws.DefaultsModeLegacy), // other modes replace our dialer, which detects stalls
		config.WithLogger(logging.Nop{}),                // errors are returned; see also renewExpired
	)...)
}

// newHTTPClient returns a client of the SDK's own type: no other type supports
// AWS_CA_BUNDLE.
func newHTTPClient(s Settings) (*awshttp.BuildableClient, error) {
	roots, err := bucket.Roots(s.CAFile)
	if err != nil {
		return nil, fmt.Errorf("S3 setting ca-file: %w", err)
	}

	configure := func(t *http.Transport) { bucket.Configure(t, roots, s.Proxy, s.Timeout, s.RateLimit) }
	return awshttp.NewBuildableClient().WithTransportOptions(configure), nil
}

// newRetryer returns the SDK's standard retryer, extended with the rules in [retryable].
func newRetryer(attempts int, wait time.Duration) aws.Retryer {
	return retry.NewStandard(func(o *retry.StandardOptions) {
		o.MaxAttempts = attempts
		o.MaxBackoff = wait
		o.RateLimiter = ratelimit.None // one burst of refusals would use up the quota of retries; see [bucket.Pace]
		o.Retryables = append([]retry.IsErrorRetryable{retry.IsErrorRetryableFunc(retryable)}, o.Retryables...)
	})
}

func retryable(err error) aws.Ternary {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return aws.FalseTernary // retrying cannot fix an invalid certificate
	}
	if errors.Is(err, bucket.ErrGaveUp) {
		return aws.FalseTernary
	}
	if fromTokenService(err) {
		return aws.FalseTernary // the client of the token service has used up its own attempts
	}
	if _, ok := errors.AsType[renewedError](err); ok {
		return aws.TrueTernary
	}
	if errors.Is(err, io.ErrUnexpectedEOF) { // a truncated response
		return aws.TrueTernary
	}

	switch code(err) {
	case codeConflict, codeIsDirectory, "KMS.ThrottlingException", "XAmzContentSHA256Mismatch":
		return aws.TrueTernary
	}
	return aws.UnknownTernary
}
