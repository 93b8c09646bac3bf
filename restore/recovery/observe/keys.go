package observe

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/etcdha/etcdha/internal/clusterkeys"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

// keysOf returns the encryption configuration with which a kube-apiserver will start. The keyring is nil if that is not known.
func keysOf(f *etcdservers.File) (file string, _ kubernetes.Keyring) {
	if name, _ := f.Value("--encryption-provider-config"); name == "" && len(f.Args) > 0 {
		return "", new(kubernetes.Decrypter).Keyring()
	}
	file = host.EncryptionFile(f)
	keys, err := kubernetes.ReadEncryptionConfig(file)
	if err != nil {
		return file, nil
	}
	return file, keys.Keyring()
}

// AddKeys adds the kept files and the keys in use to the content of a verified snapshot.
func AddKeys(ctx context.Context, c *recovery.Content, src *source.Source, in *source.Opened) (err error) {
	files, unread := src.KeptFiles(ctx) // a recovery can do without them: only the names of keys are compared then
	c.KeptFiles, c.HostKeys = slices.Sorted(maps.Keys(files)), clusterkeys.In(files)
	if unread != nil {
		c.FilesErr = unread.Error()
	}
	if c.HostKeys.Lacks() != "" && src.Backup != nil {
		c.KeysIn = source.WithKeys(ctx, src.Catalog, src.Backup)
	}
	if len(in.Report.Values.Encrypted) > 0 {
		c.Encryption, err = kubernetes.TryKeys(ctx, in.DB, files)
		err = cmp.Or(err, decryptKubeadm(ctx, c, in.DB, files))
	}
	if err != nil || !in.Report.Values.HasKubernetes() {
		return err
	}
	plain, err := kubernetes.PlainSecrets(ctx, in.DB, registry)
	if plain.Objects > 0 {
		c.Encryption = append(c.Encryption, plain)
	}
	return err
}
