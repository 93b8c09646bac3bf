package observe

import (
	"context"
	"maps"
	"slices"
	"strings"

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
	c.KeptFiles = slices.Sorted(maps.Keys(files))
	if unread != nil {
		c.FilesErr = unread.Error()
	}
	available := make(map[string][]byte) // once the user has followed the hint for KeysIn
	if clusterkeys.In(files).Lacks(clusterkeys.FrontProxyCA) != "" && src.Backup != nil {
		if b := source.WithKeys(ctx, src.Catalog, src.Backup); b != nil {
			earlier, _ := (&source.Source{Catalog: src.Catalog, Backup: b}).KeptFiles(ctx) // restore files reports an error
			c.KeysIn = b.ID
			maps.Copy(available, earlier)
		}
	}
	maps.Copy(available, files)
	if len(in.Report.Values.Encrypted) > 0 {
		c.Encryption, err = kubernetes.TryKeys(ctx, in.DB, files)
		if err == nil {
			err = decryptKubeadm(ctx, c, in.DB, available)
		}
	}
	used := strings.TrimSuffix(c.CertificatesDir, "/") + "/" // kubeadm would not find a copy elsewhere
	maps.DeleteFunc(files, func(name string, _ []byte) bool { return !strings.HasPrefix(name, used) })
	c.HostKeys = clusterkeys.In(files)
	if err != nil || !in.Report.Values.HasKubernetes() {
		return err
	}
	plain, err := kubernetes.PlainSecrets(ctx, in.DB, registry)
	if plain.Objects > 0 {
		c.Encryption = append(c.Encryption, plain)
	}
	return err
}
