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

// keysOf returns the encryption configuration with which a kube-apiserver will start. The keyring is nil if the keys are unknown.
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

// AddKeys records in c the host files of a verified snapshot, and the encryption keys that its objects use.
func AddKeys(ctx context.Context, c *recovery.Content, src *source.Source, in *source.Opened) (err error) {
	// Go on if the backup's host files cannot be read. The encryption keys that the objects need can then be compared only
	// by their names.
	files, unread := src.KeptFiles(ctx)
	c.KeptFiles = slices.Sorted(maps.Keys(files))
	if unread != nil {
		c.FilesErr = unread.Error()
	}

	// If this backup's host files lack the cluster's private keys, also use the host files of an earlier backup. A hint will
	// tell the user to restore the files from that earlier backup.
	available := make(map[string][]byte)
	if clusterkeys.In(files).Lacks(clusterkeys.FrontProxyCA) != "" && src.Backup != nil {
		if b := source.WithKeys(ctx, src.Catalog, src.Backup); b != nil {
			// Ignore the error here, because "etcdha restore files" will report it.
			earlier, _ := (&source.Source{Catalog: src.Catalog, Backup: b}).KeptFiles(ctx)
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

	// Consider only the key files inside kubeadm's certificatesDir, because kubeadm would not find them anywhere else.
	used := strings.TrimSuffix(c.CertificatesDir, "/") + "/"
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
