package option

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/storage/seal"
)

// receive fills in the options from the settings that etcdha recover has sent to this host. This host's own
// configuration is ignored.
func (o options) receive(ctx context.Context, c *cmdline.Call, r *remote.Received) (err error) {
	s := Settings{File: "the settings of recover"}
	if r.Login != nil {
		s.Live, err = receiveLogin(r)
		if err != nil {
			return err
		}
	}
	if o.store != nil {
		o.store.Settings = s
	}

	return errors.Join(o.store.receive(c, r), o.seal.receive(r), o.etcd.use(ctx, c, s))
}

// receiveLogin returns the connection of this host, with the user and the certificates that were sent.
func receiveLogin(r *remote.Received) (*config.Cluster, error) {
	login := r.Login
	own := hostConnection()
	ca, caErr := r.Save("ca.crt", login.CACert)
	cert, certErr := r.Save("client.crt", login.Cert)
	key, keyErr := r.Save("client.key", login.Key)

	return &config.Cluster{
		Endpoints: own.Endpoints, CACert: cmp.Or(ca, own.CACert), Cert: cmp.Or(cert, own.Cert), Key: cmp.Or(key, own.Key),
		User: login.User, Password: config.Secret(login.Password), InsecureTransport: true, InsecureSkipVerify: login.InsecureSkipVerify,
	}, errors.Join(caErr, certErr, keyErr)
}

func (o *Store) receive(c *cmdline.Call, r *remote.Received) error {
	b := r.Backups
	if o == nil || len(b.Stores) == 0 {
		return nil
	}

	var urls []string
	o.cacheDir = b.CacheDir
	o.remoteAllowsPlain = b.AllowsPlain
	o.received = make(map[string]map[string]string)
	for i, store := range b.Stores {
		secrets := make(map[string]string)
		maps.Copy(secrets, store.Secrets)
		for name, content := range store.SecretFiles {
			file, err := r.Save(fmt.Sprint(name, "-", i), content)
			if err != nil {
				return err
			}
			secrets[name] = file
		}
		urls = append(urls, store.URL)
		o.received[store.URL] = secrets
	}

	if b.Cluster != "" && !o.HasCluster(c) {
		o.Cluster = b.Cluster
		o.isNamed = true
	}

	identities, identityErr := saveKeys(r, "identity", b.Identities...)
	verifyKeys, verifyErr := saveKeys(r, "verify-key", b.VerifyKeys...)
	if b.AcceptsUnsigned {
		verifyKeys = []string{NoVerifyKey}
	}
	setDefault(&o.URLs, urls)
	setDefault(&o.Identities, identities)
	setDefault(&o.VerifyKeys, verifyKeys)

	return errors.Join(identityErr, verifyErr)
}

func (o *Seal) receive(r *remote.Received) (err error) {
	if o == nil {
		return nil
	}
	recipients, recipientsErr := saveKeys(r, "recipients", r.Backups.Recipients)
	setDefault(&o.RecipientFiles, recipients)
	if r.Backups.AllowsPlain {
		setDefault(&o.Recipients, []string{seal.NoRecipients})
	}
	o.SignKey, err = r.Save("sign-key", r.Backups.SignKey)
	return errors.Join(recipientsErr, err)
}

func saveKeys(r *remote.Received, kind string, keys ...[]byte) (files []string, _ error) {
	for i, key := range keys {
		if key == nil {
			continue
		}
		file, err := r.Save(fmt.Sprint(kind, "-", i+1), key)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}

// Client returns the configured connection to etcd, or nil if the configuration has none for this command.
func (s Settings) Client() *etcdclient.Config {
	if s.Live == nil {
		return nil
	}
	return new(clientOf(s.Live))
}

// Login returns the configured credentials that other hosts need to connect to etcd, or nil. It omits values that
// cannot be read here. It also omits this host's certificate, because each host has its own.
func (s Settings) Login() *remote.Login {
	if s.Live == nil {
		return nil
	}

	file := clientOf(s.Live)
	own := hostConnection()
	login := &remote.Login{InsecureSkipVerify: file.InsecureSkipVerify}
	if !isUnknown(file.User, file.Password) {
		login.User = file.User
		login.Password = file.Password
	}

	cert, certErr := textfile.Read(file.Cert)
	key, keyErr := textfile.Read(file.Key)
	if file.Cert != own.Cert && cmp.Or(certErr, keyErr) == nil {
		login.Cert = cert
		login.Key = key
	}
	if file.CACert != own.CACert {
		login.CACert, _ = textfile.Read(file.CACert) // if unreadable, each host uses its own CA file
	}

	hasFiles := len(login.Cert)+len(login.CACert) > 0
	if login.User == "" && !hasFiles && !login.InsecureSkipVerify {
		return nil
	}
	return login
}

// Addresses returns a cluster's endpoints, by name and by IP address, as URLs without a scheme. Loopback endpoints are omitted.
func Addresses(ctx context.Context, cluster *config.Cluster) (urls []string) {
	for _, address := range addresses(ctx, append([]string{cluster.Local}, cluster.Endpoints...)) {
		urls = append(urls, "//"+address)
	}
	return slices.DeleteFunc(urls, etcdclient.OnLoopback)
}
