package s3

import (
	"cmp"
	"context"
	"net/url"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/internal/fail"
)

// locate implements [storage.Credentials.Locate]. An invalid URL is returned unchanged, and fails when it is opened.
func locate(u *url.URL) (string, error) {
	s, err := Parse(u)
	if err != nil {
		return u.String(), nil //nolint:nilerr // see above
	}

	if s.Endpoint != "" && s.Region != "" {
		trimVariables()
		return s.completedBy(aws.Config{Region: s.Region}).String(), nil
	}
	if err := checkFileSizes(); err != nil {
		return u.String(), err
	}

	// Loading the configuration only reads files. Credentials are retrieved on first use.
	cfg, err := readConfig(context.Background(), config.WithRegion(s.Region), config.WithSharedConfigProfile(s.Profile))
	if err != nil {
		profile := cmp.Or(s.Profile, os.Getenv("AWS_PROFILE"), os.Getenv("AWS_DEFAULT_PROFILE"), config.DefaultSharedConfigProfile)
		return u.String(), fail.WithHint(fail.Usagef("cannot load the AWS profile %q: %w", profile, err),
			"fix the AWS configuration, or select another profile")
	}
	return s.completedBy(cfg).String(), nil
}

// completedBy returns the settings with the region, the endpoint and the CA file that a client would take from cfg.
func (s Settings) completedBy(cfg aws.Config) Settings {
	s.Region = cfg.Region
	s.Endpoint = cmp.Or(s.Endpoint, aws.ToString(s3.NewFromConfig(cfg).Options().BaseEndpoint))
	s.CAFile = cmp.Or(s.CAFile, os.Getenv("AWS_CA_BUNDLE"))
	return s
}

// resolve implements [storage.Credentials.Resolve]. It returns no secrets for an instance role, because each host has
// its own role.
func resolve(ctx context.Context, u *url.URL) (_ string, secrets map[string]string, _ error) {
	s, err := Parse(u)
	if err != nil {
		return "", nil, err
	}

	cfg, err := loadConfig(ctx, config.WithRegion(s.Region), config.WithSharedConfigProfile(s.Profile))
	if err != nil || isInstanceRole(cfg.Credentials) {
		return u.String(), nil, err
	}

	keys, err := cfg.Credentials.Retrieve(ctx)
	s = s.completedBy(cfg)
	s.Profile = ""

	return s.String(), map[string]string{accessKey: keys.AccessKeyID, secretKey: keys.SecretAccessKey, sessionToken: keys.SessionToken}, err
}
