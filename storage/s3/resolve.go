package s3

import (
	"cmp"
	"context"
	"net/url"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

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
	s.Profile = ""
	s.Region = cfg.Region
	s.Endpoint = cmp.Or(s.Endpoint, aws.ToString(s3.NewFromConfig(cfg).Options().BaseEndpoint))
	s.CAFile = cmp.Or(s.CAFile, os.Getenv("AWS_CA_BUNDLE"))

	return s.String(), map[string]string{accessKey: keys.AccessKeyID, secretKey: keys.SecretAccessKey, sessionToken: keys.SessionToken}, err
}
