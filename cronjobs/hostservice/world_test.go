package hostservice

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"filippo.io/age"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot"
)

// newInstaller returns the installer of a host on which every configuration reaches the same cluster.
func newInstaller(t *testing.T, configFile string) *Installer {
	return &Installer{
		Config: configFile,
		Settings: Settings{
			Read:      func(path string) (*config.File, error) { return config.Read(path, config.Options{}.OrPlaceholders()) },
			IsOwn:     func(string) (bool, error) { return true, nil },
			ClusterID: func(context.Context, config.Cluster) uint64 { return 42 },
			SamePlace: func(a, b string) bool { return a == b },
		},
		Report: func(c snapshot.Check) { t.Log(c.Name, c.Detail) },
	}
}

// key is an identity of age, as the content of its file.
type key struct{ content, recipient string }

func newKey() (key, error) {
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return key{}, err
	}
	return key{identity.String() + "\n", identity.Recipient().String()}, nil
}

func read(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(name)
	expect.NoError(t, err)
	return string(content)
}

func write(t *testing.T, name, content string) {
	t.Helper()
	expect.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
	expect.NoError(t, os.WriteFile(name, []byte(content), 0o600))
}

// filesHere returns the contents of all files below the working directory.
func filesHere(t *testing.T) map[string]string {
	all := make(map[string]string)
	expect.NoError(t, filepath.WalkDir(".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			all[name] = read(t, name)
		}
		return err
	}))
	return all
}
