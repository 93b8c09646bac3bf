package provision

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/textfile"
)

// guardPatch is the file name of the kubeadm patch that keeps etcd from bootstrapping a new cluster. The name sorts before all
// other etcd patches, so kubeadm applies the patch while the pod still has only one container.
const guardPatch = "etcd!guard+json.json"

func joinPatches() string { return joinConfig + ".d" }

// guardFirstStart adds a kubeadm patch that keeps the new etcd from ever bootstrapping a new cluster. It returns the patch
// directory to pass to kubeadm. The patch is added before etcd first starts, because adding it later would restart etcd
// and the apiserver.
//
// A patched etcd starts only if its WAL exists, so the WAL has to be created in advance. If the WAL's location is
// uncertain, guardFirstStart adds no patch, and etcd must get this protection after it has started.
func (j Join) guardFirstStart() (patches string, _ error) {
	names, _ := filepath.Glob(kubeadm.Patches + "/*")
	files := make(map[string][]byte)
	isCertain := j.EtcdDir != ""
	for _, name := range names {
		content, err := textfile.Read(name)
		isSame := func(f NodeFile) bool { return f.Path == name && bytes.Equal(content, f.Content) }
		isCopied := slices.ContainsFunc(j.Files, isSame) || !strings.HasPrefix(filepath.Base(name), "etcd")
		files[filepath.Base(name)] = content
		isCertain = isCertain && err == nil && isCopied
	}
	if !isCertain {
		return kubeadm.Patches, nil
	}

	// If a flag is repeated, etcd uses the last value.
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

// createWAL creates the initial WAL of the learner, unless a db exists. It replaces a WAL from an earlier attempt in
// which etcd never ran.
func (j Join) createWAL() error {
	files := datadir.In(j.EtcdDir)
	if fileutil.Exist(files.DB) {
		return nil
	}

	if err := os.RemoveAll(files.WAL); err != nil {
		return err
	}
	return files.CreateWAL(j.Learner)
}
