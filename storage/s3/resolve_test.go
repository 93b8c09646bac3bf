package s3

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
)

// useConfig makes a text the only AWS configuration of the process.
func useConfig(t *testing.T, text string) {
	file := filepath.Join(t.TempDir(), "config")
	expect.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_CONFIG_FILE", file)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
}

func TestALocatedURLNamesTheServerThatAClientUses(t *testing.T) {
	const profiles = "[default]\nregion = eu-west-1\nendpoint_url = http://127.0.0.1:1\n" +
		"[profile ops]\nregion = eu-west-2\nservices = ours\n[services ours]\ns3 =\n  endpoint_url = http://127.0.0.1:2\n"

	for _, query := range []string{"", "profile=ops", "region=eu-west-3", "endpoint=http://127.0.0.1:3"} {
		for _, variable := range []string{
			"AWS_PROFILE=", "AWS_PROFILE=ops", "AWS_REGION=eu-west-4", "AWS_DEFAULT_REGION=eu-west-5",
			"AWS_ENDPOINT_URL=http://127.0.0.1:4", "AWS_ENDPOINT_URL_S3=http://127.0.0.1:5", "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true",
		} {
			t.Run(query+" "+variable, func(t *testing.T) {
				useConfig(t, profiles)
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)

				u := &url.URL{Scheme: "s3", Host: "backups", RawQuery: query}
				client := must.Get(Opener{}.newClient(t.Context(), must.Get(Parse(u)))).Options()
				located := must.Get(Parse(must.Get(url.Parse(must.Get(locate(u))))))
				expect.Equal(t, "endpoint", located.Endpoint, aws.ToString(client.BaseEndpoint))
				expect.Equal(t, "region", located.Region, client.Region)
			})
		}
	}
}

func TestACompleteURLIsLocatedWithoutAProfile(t *testing.T) {
	useConfig(t, "")
	t.Setenv("AWS_PROFILE", "gone")

	located, err := locate(&url.URL{Scheme: "s3", Host: "backups", RawQuery: "endpoint=http://127.0.0.1:3&region=x"})
	expect.NoError(t, err)
	expect.Contains(t, located, "region=x", "endpoint=http://127.0.0.1:3")
}

func TestAProfileIsResolvedForOtherHosts(t *testing.T) {
	useConfig(t, "[profile ops]\r\nregion = eu-west-3\r\nendpoint_url = http://127.0.0.1:1\r\n"+
		"aws_access_key_id = name\r\naws_secret_access_key = word\r\n")

	resolved, secrets, err := resolve(t.Context(), &url.URL{Scheme: "s3", Host: "backups", RawQuery: "profile=ops"})
	expect.Contains(t, resolved, "region=eu-west-3", "endpoint=http://127.0.0.1:1")
	expect.NoError(t, err)
	expect.Omits(t, resolved, "profile")
	expect.Equal(t, "secret key", secrets[secretKey], "word")
	if _, secrets, err := resolve(t.Context(), &url.URL{Scheme: "s3", Host: "backups"}); secrets != nil || err != nil {
		t.Errorf("without a profile: %v, %v", secrets, err)
	}
}
