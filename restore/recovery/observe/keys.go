package observe

import (
	"context"
	"maps"
	"path"
	"slices"

	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

// keysOf returns the encryption configuration with which a kube-apiserver will start. The keyring is nil if that is not known.
func keysOf(f *etcdservers.File) (file string, _ kubernetes.Keyring) {
	name, _ := f.Value("--encryption-provider-config")
	if name == "" && len(f.Args) > 0 {
		return "", new(kubernetes.Decrypter).Keyring()
	}
	if !path.IsAbs(name) {
		return "", nil
	}
	file = f.HostPath(name)
	keys, err := kubernetes.ReadEncryptionConfig(file)
	if err != nil {
		return file, nil
	}
	return file, keys.Keyring()
}

// AddKeys adds the kept files and the keys in use to the content of a verified snapshot.
func AddKeys(ctx context.Context, c *recovery.Content, src *source.Source, in *source.Opened) (err error) {
	files, _ := src.KeptFiles(ctx) // a recovery can do without them: only the names of keys are compared then
	c.KeptFiles = slices.Sorted(maps.Keys(files))
	if len(in.Report.Values.Encrypted) > 0 {
		c.Encryption, err = kubernetes.TryKeys(ctx, in.DB, files)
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
