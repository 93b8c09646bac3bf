package azblob

import (
	"cmp"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// connection holds the fields of an Azure connection string.
type connection struct{ account, endpoint, key, sas string }

// development is the default account of the Azurite emulator. Its key is publicly known.
var development = connection{
	account: "devstoreaccount1", endpoint: "http://127.0.0.1:10000/devstoreaccount1",
	key: "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw==",
}

// parseConnection parses a connection string of the form NAME=VALUE;NAME=VALUE. Errors never quote the string. The
// SDK's own parser is not exported, and does not support Azurite.
func parseConnection(text string) (connection, error) {
	if text == "" {
		return connection{}, nil
	}

	fields := make(map[string]string)
	for field := range strings.SplitSeq(strings.Trim(text, `"' `), ";") { // the Azure CLI prints the string in quotes
		name, value, _ := strings.Cut(field, "=")
		fields[strings.ToLower(strings.TrimSpace(name))] = strings.TrimSpace(value)
	}

	if strings.EqualFold(fields["usedevelopmentstorage"], "true") {
		return development, nil
	}

	c := connection{endpoint: fields["blobendpoint"], key: fields["accountkey"], sas: fields["sharedaccesssignature"]}
	c.account = cmp.Or(fields["accountname"], accountOf(c.endpoint))
	missing := c.account == "" && c.endpoint == ""
	invalid := c.account != "" && !accountName.MatchString(c.account)
	if missing || invalid {
		return connection{}, fail.WithHint(fail.Usagef("the connection string has no valid AccountName or BlobEndpoint"),
			"get the string from %s, and quote it in the shell, because it contains semicolons",
			advice.Command("az storage account show-connection-string"))
	}

	if c.endpoint == "" {
		c.endpoint = cmp.Or(fields["defaultendpointsprotocol"], "https") + "://" +
			c.account + ".blob." + cmp.Or(fields["endpointsuffix"], publicSuffix)
	}
	return c, nil
}
