package azblob

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/setting"
)

// method is an authentication method, as selected by the "auth" setting.
type method string

const (
	byKey         method = "key"
	bySAS         method = "sas"
	bySecret      method = "secret"
	byCertificate method = "certificate"
	byWorkload    method = "workload"
	byManaged     method = "managed"
	byCLI         method = "cli"

	methodNames = "key, sas, secret, certificate, workload, managed or cli"
)

// Names of the secrets that a program can pass to the store; see [storage.Credentials].
const (
	accountKey        = "accountKey"
	sasToken          = "sasToken"
	connectionString  = "connectionString"
	clientSecret      = "clientSecret"
	clientCertificate = "clientCertificateFile"
)

// login holds the location of a storage account and the credentials for signing in.
type login struct {
	account, endpoint  string
	tenantID, clientID string
	method             method

	// credentials holds the credential for each method. Keys, SAS tokens and client secrets are stored directly.
	// Certificates and federated tokens are stored as file paths.
	credentials map[method]string
}

// firstEnv returns the first non-empty value among the named environment variables. It trims white space, because
// values from files and Kubernetes Secrets often end in a line break.
func firstEnv(names ...string) string {
	for _, name := range names {
		if v := strings.TrimSpace(os.Getenv(name)); v != "" {
			return v
		}
	}
	return ""
}

// findLogin determines the account and the credentials to use. If secrets is empty, it reads the secrets from the
// environment. It selects exactly one method, without a fallback: if the intended identity fails, the store must not
// act as another identity.
func findLogin(s settings, secrets map[string]string) (login, error) {
	l := login{method: s.auth, tenantID: cmp.Or(s.tenantID, firstEnv("AZURE_TENANT_ID", "AZCOPY_TENANT_ID"))}

	hasSecrets := len(secrets) > 0
	if !hasSecrets {
		secrets = secretsOfEnvironment()
	}
	secret := func(name string) string { return textfile.TrimLineBreak(secrets[name]) }

	c, err := parseConnection(secret(connectionString))
	if err != nil {
		return l, err
	}

	l.credentials = map[method]string{
		byKey: cmp.Or(c.key, secret(accountKey)), bySAS: cmp.Or(c.sas, secret(sasToken)),
		bySecret: secret(clientSecret), byCertificate: secret(clientCertificate), byWorkload: firstEnv("AZURE_FEDERATED_TOKEN_FILE"),
	}
	if c.key == "" && c.sas != "" {
		delete(l.credentials, byKey) // the connection string takes precedence
	}

	if err := l.locate(s, c); err != nil {
		return l, err
	}
	if err := l.chooseMethod(hasSecrets); err != nil {
		return l, err
	}

	l.clientID = cmp.Or(s.clientID, firstEnv("AZURE_CLIENT_ID", "AZCOPY_SPA_APPLICATION_ID"))
	if l.method == byManaged {
		l.clientID = cmp.Or(s.clientID, firstEnv("AZCOPY_MSI_CLIENT_ID", "AZURE_CLIENT_ID"))
	}
	return l, nil
}

func secretsOfEnvironment() map[string]string {
	return map[string]string{
		connectionString:  firstEnv(fromVariables[connectionString]...),
		accountKey:        firstEnv(fromVariables[accountKey]...),
		sasToken:          firstEnv(fromVariables[sasToken]...),
		clientSecret:      firstEnv(fromVariables[clientSecret]...),
		clientCertificate: firstEnv(fromVariables[clientCertificate]...),
	}
}

// locate sets the account and the endpoint. The store's URL takes precedence, then the connection string, then the
// Azure CLI's environment variables.
func (l *login) locate(s settings, c connection) error {
	named := cmp.Or(s.account, accountOf(s.endpoint))
	envEndpoint := firstEnv("AZURE_STORAGE_SERVICE_ENDPOINT", "AZURE_STORAGE_ACCOUNT_URL")
	l.endpoint = strings.TrimRight(cmp.Or(s.endpoint, c.endpoint, envEndpoint), "/")

	// Remove a trailing container name, which URLs from the Azure portal include. Do not remove an emulator's account
	// name, which is also in the path and may equal the container name.
	if server, ok := strings.CutSuffix(l.endpoint, "/"+s.container); ok && (accountOf(server) != "" || strings.Count(server, "/") > 2) {
		l.endpoint = server
	}
	if l.endpoint != "" && !setting.IsServerURL(l.endpoint) {
		return fail.WithHint(fail.Usagef("the endpoint in the connection string or in AZURE_STORAGE_SERVICE_ENDPOINT is invalid"),
			"use a URL such as %s, without credentials", publicEndpoint("myaccount"))
	}

	l.account = cmp.Or(named, c.account, accountOf(l.endpoint), firstEnv("AZURE_STORAGE_ACCOUNT"))
	for _, other := range []string{c.account, accountOf(l.endpoint)} {
		if other != "" && other != l.account {
			return fail.WithHint(
				fail.Usagef("the store is in account %s, but the connection string or AZURE_STORAGE_SERVICE_ENDPOINT is for %s", l.account, other),
				"unset the variable, or correct the URL")
		}
	}

	switch {
	case l.account != "" && !accountName.MatchString(l.account):
		return fail.Usagef("AZURE_STORAGE_ACCOUNT must be 3 to 24 lowercase letters and digits")
	case l.endpoint == "" && l.account == "":
		return fail.WithHint(fail.Usagef("no storage account is set for container %s", s.container),
			"add account=NAME to the store URL, or set AZURE_STORAGE_ACCOUNT or AZURE_STORAGE_CONNECTION_STRING")
	}

	l.endpoint = cmp.Or(l.endpoint, publicEndpoint(l.account))
	return nil
}

// azcopyLogins maps the non-interactive values of AZCOPY_AUTO_LOGIN_TYPE to authentication methods.
var azcopyLogins = map[string][]method{"SPN": {bySecret, byCertificate}, "MSI": {byManaged}, "WORKLOAD": {byWorkload}, "AZCLI": {byCLI}}

// chooseMethod selects the first allowed authentication method that has credentials. A managed identity and the Azure CLI
// login are used only if the user has asked for them, because the host may have these credentials for something other than
// backups.
func (l *login) chooseMethod(ownSecrets bool) error {
	allowed := []method{byKey, bySAS, bySecret, byCertificate, byWorkload}
	switch azcopy := strings.ToUpper(firstEnv("AZCOPY_AUTO_LOGIN_TYPE")); {
	case l.method != "":
		allowed = []method{l.method}
	case ownSecrets:
	case azcopy != "":
		allowed = azcopyLogins[azcopy]
		if allowed == nil {
			return fail.Usagef("AZCOPY_AUTO_LOGIN_TYPE: want SPN, MSI, WORKLOAD or AZCLI")
		}
	case strings.EqualFold(firstEnv("AZURE_STORAGE_AUTH_MODE"), "login"):
		allowed = []method{bySecret, byCertificate, byWorkload, byCLI}
	}

	for _, m := range allowed {
		if m == byManaged || m == byCLI || l.credentials[m] != "" {
			l.method = m
			return nil
		}
	}

	var names []string
	for _, m := range allowed {
		names = append(names, variableOf[m])
	}
	err := fail.As(fail.ErrPermanent, fmt.Errorf("%w: no Azure credentials were found", storage.ErrUnavailable))
	return fail.WithHint(err,
		"set %s. Alternatively, set auth=managed to use this host's identity, or auth=cli after az login. "+
			"For the daemon, you can configure credentials for each store", strings.Join(names, " or "))
}

// variableOf maps each method to the environment variable that usually holds its credentials.
var variableOf = map[method]string{
	byKey: "AZURE_STORAGE_KEY", bySAS: "AZURE_STORAGE_SAS_TOKEN", bySecret: "AZURE_CLIENT_SECRET",
	byCertificate: "AZURE_CLIENT_CERTIFICATE_PATH", byWorkload: "AZURE_FEDERATED_TOKEN_FILE",
}
