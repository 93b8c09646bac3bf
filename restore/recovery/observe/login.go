package observe

import (
	"context"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// logins returns the names under which the clients log in. Without a user, etcd takes the common name of the certificate.
func (all clients) logins() (names []string) {
	for _, config := range all {
		if config.User != "" {
			names = append(names, config.User)
		} else if chain, err := etcdclient.CertificatesIn(config.Cert); err == nil {
			names = append(names, chain[0].Subject.CommonName)
		}
	}
	return names
}

// usersOf returns the names of the users in a db.
func usersOf(ctx context.Context, db *dbfile.File) (names []string, _ error) {
	err := db.ForEach(ctx, "authUsers", nil, func(name, _ []byte) error {
		names = append(names, string(name))
		return nil
	})
	return names, err
}
