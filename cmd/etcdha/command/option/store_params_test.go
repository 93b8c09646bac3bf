package option

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// Other hosts get the credentials for the store, with the files that they name, and none for another kind of store.
func TestCredentialsForOtherHosts(t *testing.T) {
	certificate := filepath.Join(t.TempDir(), "azure.pem")
	if err := os.WriteFile(certificate, []byte("certificate"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_SECRET_ACCESS_KEY", "of S3")
	t.Setenv("AZURE_STORAGE_KEY", "of Azure")
	t.Setenv("AZURE_CLIENT_CERTIFICATE_PATH", certificate)

	for url, want := range map[string][3]string{
		"s3://backups/etcd": {"of S3", "", ""}, "azblob://backups/etcd": {"", "of Azure", "certificate"}, "/var/backups": {},
	} {
		s := remote.Environment{Variables: make(map[string]string), Files: make(map[string][]byte)}
		err := AddCredentials(s, url)

		got := [3]string{s.Variables["AWS_SECRET_ACCESS_KEY"], s.Variables["AZURE_STORAGE_KEY"], string(s.Files["AZURE_CLIENT_CERTIFICATE_PATH"])}
		if err != nil {
			t.Errorf("%s: %v", url, err)
		}
		expect.Equal(t, url+": credentials", got, want)
		expect.Equal(t, url+": variable with the certificate path", s.Variables["AZURE_CLIENT_CERTIFICATE_PATH"], "")
	}
}
