package s3

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestAProfileIsResolvedForOtherHosts(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	expect.NoError(t, os.WriteFile(file, []byte("[profile ops]\r\nregion = eu-west-3\r\nendpoint_url = http://127.0.0.1:1\r\n"+
		"aws_access_key_id = name\r\naws_secret_access_key = word\r\n"), 0o600))
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_CONFIG_FILE", file)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")

	resolved, secrets, err := resolve(t.Context(), &url.URL{Scheme: "s3", Host: "backups", RawQuery: "profile=ops"})
	expect.Contains(t, resolved, "region=eu-west-3", "endpoint=http://127.0.0.1:1")
	expect.NoError(t, err)
	expect.Omits(t, resolved, "profile")
	expect.Equal(t, "secret key", secrets[secretKey], "word")
	if _, secrets, err := resolve(t.Context(), &url.URL{Scheme: "s3", Host: "backups"}); secrets != nil || err != nil {
		t.Errorf("without a profile: %v, %v", secrets, err)
	}
}
