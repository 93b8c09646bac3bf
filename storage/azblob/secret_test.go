package azblob_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage/azblob"
)

// The values of a Secret that was made with echo or from a file end with a line break.
func TestTrailingNewlinesInVariablesAreIgnored(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("sig") == "word" && r.URL.Path == "/account/backups" {
			_, _ = fmt.Fprint(w, `<EnumerationResults ContainerName="backups"><Blobs/></EnumerationResults>`)
		}
	}))
	defer server.Close()

	for _, end := range []string{"\n", "\r\n"} {
		sas := "sv=1&sig=word" + end
		setenv(t, "AZURE_STORAGE_SAS_TOKEN="+sas, "AZURE_STORAGE_ACCOUNT=account"+end,
			"AZURE_STORAGE_SERVICE_ENDPOINT="+server.URL+"/account"+end)

		for _, given := range []map[string]string{nil, {"sasToken": sas}} {
			s, err := azblob.Open("azblob://backups", given)
			expect.NoError(t, err)
			_, err = list(t, s)
			expect.NoError(t, err)
		}
	}
}
