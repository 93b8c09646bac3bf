package provision

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/textfile"
)

// guardPatch has the first name of all patches for etcd, so that kubeadm applies it while the pod has one container.
const guardPatch = "etcd!guard+json.json"

func joinPatches() string { return joinConfig + ".d" }

// guardFirstStart lets kubeadm write a guarded manifest, which saves a restart of etcd and its apiserver. It returns the directory with
// the patches for kubeadm. A guarded etcd starts only with a WAL, so the guard has to come later if the place of the WAL is uncertain.
func (j Join) guardFirstStart() (patches string, _ error) {
	names, _ := filepath.Glob(kubeadm.Patches + "/*")
	files := make(map[string][]byte)
	isCertain := j.EtcdDir != ""
	for _, name := range names {
		content, err := textfile.Read(name)
		isSame := func(f NodeFile) bool { return f.Path == name && bytes.Equal(content, f.Content) }
		isCopied := slices.ContainsFunc(j.Files, isSame) || !strings.HasPrefix(filepath.Base(name), "etcd")
		files[filepath.Base(name)], isCertain = content, isCertain && err == nil && isCopied
	}
	if !isCertain {
		return kubeadm.Patches, nil
	}
	// Of two equal flags, etcd takes the last.
	flag := "--initial-cluster=" + j.Name + "=https://" + net.JoinHostPort(j.Address, "2380")
	files[guardPatch] = fmt.Appendf(nil, `[{"op": "add", "path": "/spec/containers/0/command/-", "value": %q}]`, flag)
	if err := os.RemoveAll(joinPatches()); err != nil {
		return "", err
	}
	for name, content := range files {
		if err := writeFile(filepath.Join(joinPatches(), name), content, 0o600); err != nil {
			return "", err
		}
	}
	return joinPatches(), j.createWAL()
}

// createWAL replaces the WAL of an earlier attempt whose etcd never ran.
func (j Join) createWAL() error {
	files := datadir.In(j.EtcdDir)
	if exists(files.DB) {
		return nil
	}
	if err := os.RemoveAll(files.WAL); err != nil {
		return err
	}
	return files.CreateWAL(j.Learner)
}
