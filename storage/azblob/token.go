package azblob

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/cloud"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
)

// tokens returns a credential that gets access tokens from Microsoft Entra ID. It always sets the authority explicitly.
// Otherwise the SDK would query the public cloud, which a sovereign network cannot reach.
func (l login) tokens(o azcore.ClientOptions) (azcore.TokenCredential, error) {
	o.Cloud.ActiveDirectoryAuthorityHost = l.authority()

	switch {
	case !strings.HasPrefix(l.endpoint, "https:"):
		return nil, fail.WithHint(fail.Usagef("refusing to send an access token without TLS"),
			"use an endpoint with https://, or an account key")
	case l.method == byManaged:
		return azidentity.NewManagedIdentityCredential(&azidentity.ManagedIdentityCredentialOptions{ClientOptions: o, ID: l.managedID()})
	case l.method == byCLI:
		return azidentity.NewAzureCLICredential(&azidentity.AzureCLICredentialOptions{TenantID: l.tenantID})
	case l.tenantID == "" || l.clientID == "":
		return nil, fail.WithHint(fail.Usagef("the tenant id or the client id is not set"),
			"set tenant-id and client-id in the URL, or set AZURE_TENANT_ID and AZURE_CLIENT_ID")
	case l.method == bySecret:
		return azidentity.NewClientSecretCredential(l.tenantID, l.clientID, l.credentials[bySecret],
			&azidentity.ClientSecretCredentialOptions{ClientOptions: o, DisableInstanceDiscovery: true})
	case l.method == byCertificate:
		return l.certificate(o)
	}
	return azidentity.NewWorkloadIdentityCredential(&azidentity.WorkloadIdentityCredentialOptions{
		ClientOptions: o, DisableInstanceDiscovery: true, TenantID: l.tenantID, ClientID: l.clientID, TokenFilePath: l.credentials[byWorkload],
	})
}

// authority returns the URL of Entra ID. An environment variable takes precedence; the default depends on the endpoint's cloud.
func (l login) authority() string {
	config := cloud.AzurePublic
	switch u, _ := url.Parse(l.endpoint); { // the endpoint has already been validated
	case strings.HasSuffix(u.Hostname(), ".core.usgovcloudapi.net"):
		config = cloud.AzureGovernment
	case strings.HasSuffix(u.Hostname(), ".core.chinacloudapi.cn"):
		config = cloud.AzureChina
	}

	return cmp.Or(firstEnv("AZURE_AUTHORITY_HOST", "AZCOPY_ACTIVE_DIRECTORY_ENDPOINT"), config.ActiveDirectoryAuthorityHost)
}

// managedID returns the user-assigned identity, or nil for the system-assigned identity.
func (l login) managedID() azidentity.ManagedIDKind {
	resource := firstEnv("AZCOPY_MSI_RESOURCE_STRING")
	object := firstEnv("AZCOPY_MSI_OBJECT_ID")

	switch {
	case l.clientID != "":
		return azidentity.ClientID(l.clientID)
	case resource != "":
		return azidentity.ResourceID(resource)
	case object != "":
		return azidentity.ObjectID(object)
	}
	return nil
}

// certificate returns a credential for a client certificate. It reads the certificate and its key from a PKCS #12 or PEM file.
func (l login) certificate(o azcore.ClientOptions) (azcore.TokenCredential, error) {
	name := l.credentials[byCertificate]
	data, err := textfile.Read(name)
	if err != nil {
		return nil, err
	}

	certs, key, err := azidentity.ParseCertificates(data, []byte(firstEnv("AZURE_CLIENT_CERTIFICATE_PASSWORD", "AZCOPY_SPA_CERT_PASSWORD")))
	if err != nil {
		// The SDK reads neither DER nor base64.
		certPEM, certErr := textfile.FindPEM(name, data, textfile.Certificate)
		keyPEM, keyErr := textfile.FindPEM(name, data, textfile.PrivateKey)
		if unusable := cmp.Or(certErr, keyErr); unusable != nil {
			return nil, fmt.Errorf("%w (%w)", unusable, err) // the SDK's error may name the cause, such as a wrong PKCS #12 password
		}

		certs, key, err = azidentity.ParseCertificates(append(certPEM, keyPEM...), nil)
		if err != nil {
			return nil, fail.WithHint(fmt.Errorf("%s: %w", name, err), "Entra ID needs a certificate with an RSA key")
		}
	}

	chain := firstEnv("AZURE_CLIENT_SEND_CERTIFICATE_CHAIN")
	return azidentity.NewClientCertificateCredential(l.tenantID, l.clientID, certs, key, &azidentity.ClientCertificateCredentialOptions{
		ClientOptions: o, DisableInstanceDiscovery: true, SendCertificateChain: chain == "1" || strings.EqualFold(chain, "true"),
	})
}
