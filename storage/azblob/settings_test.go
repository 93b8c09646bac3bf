package azblob_test

import (
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/azblob"
)

func parse(t *testing.T, rawURL string) (short, place string, err error) {
	t.Helper()
	u, err := storage.ParseURL(rawURL)
	if err != nil {
		t.Fatal(err)
	}
	return azblob.Kind.Parse(u)
}

func TestSettings(t *testing.T) {
	for _, c := range []struct{ url, short, place string }{
		{"azblob://backups", "azblob://backups", "azblob://backups"},
		{"azblob://backups/a/b/?account=ours&retries=5&tier=cool&lock-mode=LOCKED&lock-for=720h",
			"azblob://backups/a/b?account=ours&lock-for=30d&lock-mode=Locked&tier=Cool", "azblob://backups/a/b?account=ours"},
		{
			"azblob://backups?endpoint=https://ours.blob.core.windows.net/",
			"azblob://backups?endpoint=https://ours.blob.core.windows.net",
			"azblob://backups?account=ours",
		},
		{"azblob://backups?account=ours&endpoint=http://azurite:10000/ours",
			"azblob://backups?account=ours&endpoint=http://azurite:10000/ours", "azblob://backups?endpoint=http://azurite:10000/ours"},
	} {
		short, place, err := parse(t, c.url)
		if err != nil {
			t.Errorf("%s: %v", c.url, err)
		}
		expect.Equal(t, c.url+": short URL", short, c.short)
		expect.Equal(t, c.url+": place", place, c.place)
	}
}

func TestInvalidSettings(t *testing.T) {
	for url, want := range map[string]string{
		"azblob://ours.blob.core.windows.net/backups": "a server address instead of a container",
		"azblob://Backups":                              "no valid container name",
		"azblob://a--b":                                 "no valid container name",
		"azblob://backups/.a":                           "the prefix in the Azure URL is invalid",
		"azblob://ours:hunter2@backups":                 "contains credentials",
		"azblob://backups?sv=2025-11-05&sig=hunter2":    "AZURE_STORAGE_SAS_TOKEN",
		"azblob://backups?account-key=hunter2":          "unknown Azure setting account-key",
		"azblob://backups?endpoint=https://a?s=hunter2": "without credentials",
		"azblob://backups?tier=archive":                 "use Cold",
		"azblob://backups?lock-mode=COMPLIANCE":         "want Locked",
		"azblob://backups?lock-mode=Locked":             "needs lock-for",
		"azblob://backups?lock-for=1d":                  "needs lock-mode",
		"azblob://backups?auth=":                        "want key, sas",

		"azblob://backups?account=ours&endpoint=https://theirs.blob.core.windows.net": "different accounts",
	} {
		_, _, err := parse(t, url)
		fails(t, err, fail.ErrUsage, want)
	}
}

// Opening a store sends no request, so that these clouds are only named.
func TestAccountAndEndpointComeFromURLOrEnvironment(t *testing.T) {
	const key, connection = "AZURE_STORAGE_KEY=a2V5", "AZURE_STORAGE_CONNECTION_STRING="
	for _, c := range []struct {
		query, want string
		env         []string
	}{
		{"", "account=ours", []string{key, "AZURE_STORAGE_ACCOUNT=ours\n"}},
		{"account=ours", "account=ours", []string{key, "AZURE_STORAGE_ACCOUNT=theirs"}},
		{
			"",
			"endpoint=https://ours.blob.core.usgovcloudapi.net",
			[]string{key, "AZURE_STORAGE_SERVICE_ENDPOINT=https://ours.blob.core.usgovcloudapi.net/"},
		},
		{
			"",
			"account=ours&endpoint=https://blobs.example",
			[]string{key, "AZURE_STORAGE_ACCOUNT=ours", "AZURE_STORAGE_ACCOUNT_URL=https://blobs.example"},
		},
		{"", "account=ours", []string{
			connection + "DefaultEndpointsProtocol=https;AccountName=ours;AccountKey=a2V5cw==;EndpointSuffix=core.windows.net",
			"AZURE_STORAGE_ACCOUNT=theirs",
		}},
		{
			"",
			"endpoint=https://ours.blob.core.chinacloudapi.cn",
			[]string{connection + `"accountname=ours; accountkey=a2V5; endpointsuffix=core.chinacloudapi.cn;"` + "\r\n"},
		},
		{"", "account=ours", []string{connection + "BlobEndpoint=https://ours.blob.core.windows.net/;SharedAccessSignature=sv=1&sig=2"}},
		{"", "endpoint=http://127.0.0.1:10000/devstoreaccount1", []string{connection + "UseDevelopmentStorage=true"}},
	} {
		t.Run(c.want, func(t *testing.T) {
			setenv(t, c.env...)
			if is := open(t, "azblob://backups?"+c.query).String(); is != "azblob://backups?"+c.want {
				t.Errorf("the store is %s", is)
			}
		})
	}
	for endpoint, want := range map[string]string{
		"https://ours.blob.core.windows.net":       "https://login.microsoftonline.com/",
		"https://ours.blob.core.usgovcloudapi.net": "https://login.microsoftonline.us/",
		"https://ours.blob.core.chinacloudapi.cn":  "https://login.chinacloudapi.cn/",
	} {
		if is := azblob.Authority(endpoint); is != want {
			t.Errorf("tokens for %s come from %s, want %s", endpoint, is, want)
		}
	}
}

func TestUnusableVariables(t *testing.T) {
	const ours = "account=ours"
	for _, c := range []struct{ query, variable, want string }{
		{"", "AZURE_STORAGE_KEY=a2V5", "no storage account is set for container backups"},
		{"", "AZURE_STORAGE_ACCOUNT=hunter2!", "AZURE_STORAGE_ACCOUNT must be"},
		{"endpoint=https://blobs.example", "AZURE_STORAGE_KEY=a2V5", "the storage account name is missing"},
		{ours, "AZURE_STORAGE_KEY=hunter2!", "not valid base64"},
		{ours, "AZURE_STORAGE_SAS_TOKEN=sv=hunter2", "quote it in the shell"},
		{ours, "AZURE_STORAGE_CONNECTION_STRING=DefaultEndpointsProtocol=hunter2", "quote it in the shell"},
		{ours, "AZURE_STORAGE_CONNECTION_STRING=AccountName=theirs;AccountKey=hunter2", "is for theirs"},
		{ours, "AZURE_STORAGE_SERVICE_ENDPOINT=https://theirs.blob.core.windows.net", "is for theirs"},
		{ours, "AZURE_STORAGE_SERVICE_ENDPOINT=https://ours.blob.core.windows.net?sig=hunter2", "without credentials"},
		{ours, "AZURE_CLIENT_SECRET=hunter2", "AZURE_TENANT_ID"},
		{ours, "AZCOPY_AUTO_LOGIN_TYPE=DEVICE", "want SPN"},
		{"endpoint=http://127.0.0.1:1/ours", "AZURE_CLIENT_SECRET=hunter2", "token without TLS"},
		{ours + "&tenant-id=a&client-id=b", "AZURE_CLIENT_CERTIFICATE_PATH=settings_test.go", "has no certificate"},
	} {
		t.Run(c.want, func(t *testing.T) {
			setenv(t, c.variable)
			_, err := azblob.Open("azblob://backups?"+c.query, nil)
			fails(t, err, fail.ErrUsage, c.want)
		})
	}
}

// Neither a managed identity nor another method takes the place of missing credentials.
func TestNoCredentials(t *testing.T) {
	_, err := azblob.Open("azblob://backups?account=ours&auth=sas", nil)
	fails(t, err, storage.ErrUnavailable, "set AZURE_STORAGE_SAS_TOKEN. ")
	setenv(t)
	_, err = azblob.Open("azblob://backups?account=ours", nil)
	fails(t, err, storage.ErrUnavailable, "auth=managed to use this host's identity")
}
