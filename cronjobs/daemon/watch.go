package daemon

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"slices"
	"sync"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/endpoints"
)

// configWatch reads the configuration and detects later changes. It also watches the secrets, backup keys and certificates
// that the configuration names.
//
// A renewed cluster certificate would work without a reload, because each connection reads it again. Certificates are watched
// because a missing certificate may appear and make a rejected configuration valid. The CA certificates of a bucket do need a
// reload, because they are read only when the bucket is opened.
type configWatch struct {
	path  string
	run   *config.Run // nil for a daemon
	files fileReader

	mu   sync.Mutex
	sums map[string]contentSum // the hash of each file at the time it was read

	parsed config.File      // the configuration before [endpoints.Fit]
	fitted []config.Cluster // the clusters after [endpoints.Fit]
}

type contentSum [sha256.Size]byte

// readAndHash reads a file, and remembers its hash. Files that can be read only once, such as pipes, are not watched.
func (w *configWatch) readAndHash(name string) ([]byte, error) {
	data, err := w.files.read(name)
	if err == nil { // after an error, Stat could hang as well
		if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
			return data, nil
		}
	}

	w.sums[name] = sumOfContent(data, err)
	return data, err
}

// sumOfContent returns the hash of a file's content, or zero if the file could not be read.
func sumOfContent(data []byte, err error) contentSum {
	if err != nil {
		return contentSum{}
	}
	return sha256.Sum256(data)
}

// read loads the configuration, adapts it to this host, and remembers the hashes of all its files.
func (w *configWatch) read() (*config.File, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	// Reset the hashes before reading. A file that changes after it is read then triggers another reload.
	w.sums = make(map[string]contentSum)
	w.parsed = config.File{}
	w.fitted = nil
	f, err := config.Read(w.path, config.Options{LookupEnv: os.LookupEnv, ReadConfig: w.readAndHash, ReadFile: w.readAndHash, Run: w.run})
	if err != nil {
		return nil, err
	}

	w.parsed = *f
	w.fitted = w.fit()
	f.Clusters = slices.Clone(w.fitted)

	var names []string
	for _, s := range f.Stores {
		names = append(names, s.Files()...)
	}
	for _, c := range f.Clusters {
		names = append(names, c.CACert, c.Cert, c.Key)
		names = append(names, c.Encryption.KeyFiles()...)
	}

	// Start all reads first, so that the timeouts of hung files overlap.
	for _, name := range names {
		if name != "" {
			w.files.startRead(name)
		}
	}
	w.hashFiles(names)

	for i := range f.Clusters {
		f.Clusters[i].Files = w.hashKeyFiles(f.Clusters[i].Encryption)
	}
	return f, nil
}

// fit returns a copy of the configured clusters, adapted to the current state of this host.
func (w *configWatch) fit() []config.Cluster {
	f := w.parsed
	f.Clusters = slices.Clone(f.Clusters)
	endpoints.Fit(&f, w.path == endpoints.ServiceConfig)
	return f.Clusters
}

// hashFiles remembers the hash of each named file that was not read yet. It ignores errors, because the worker reports them.
func (w *configWatch) hashFiles(names []string) {
	for _, name := range names {
		if _, known := w.sums[name]; name != "" && !known {
			_, _ = w.readAndHash(name)
		}
	}
}

// hashKeyFiles returns a combined hash of all key files. A worker reads these files only once, when it is opened. The
// hash reveals a later change.
func (w *configWatch) hashKeyFiles(e config.Encryption) string {
	all := sha256.New()
	for _, name := range e.KeyFiles() {
		sum := w.sums[name]
		all.Write(sum[:]) // a hash returns no error
	}
	return hex.EncodeToString(all.Sum(nil))
}

// changed reports whether a watched file, or the etcd member on this host, has changed. A file that hangs counts as unchanged.
func (w *configWatch) changed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	for name, sum := range w.sums {
		data, err := w.files.read(name)
		if !errors.Is(err, errHangs) && sumOfContent(data, err) != sum {
			return true
		}
	}

	return !slices.EqualFunc(w.fitted, w.fit(), func(a, b config.Cluster) bool {
		return a.Local == b.Local && a.Cert == b.Cert && slices.Equal(a.Endpoints, b.Endpoints)
	})
}
