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

// configWatch reads the configuration, and reports whether it has changed since. A change of a file that it names counts
// as well: a secret, a key of backups, or a certificate. A renewed certificate of a cluster needs no reload, since each connection
// reads it again. But a certificate that was missing can make a rejected configuration valid. The CAs of a bucket are read when it
// is opened, which a reload does again.
type configWatch struct {
	path  string
	run   *config.Run // nil for a daemon
	files files

	mu   sync.Mutex
	sums map[string]contentSum // of each file when it was read

	written config.File
	fitted  []config.Cluster // its clusters after [endpoints.Fit]
}

type contentSum [sha256.Size]byte

// content reads a file, and remembers its hash. Files that can be read only once, such as pipes, are not watched.
func (w *configWatch) content(name string) ([]byte, error) {
	data, err := w.files.read(name)
	if err == nil { // after an error, Stat could hang as well
		if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
			return data, nil
		}
	}
	w.sums[name] = sumOfContent(data, err)
	return data, err
}

// sumOfContent returns zero if the file cannot be read.
func sumOfContent(data []byte, err error) contentSum {
	if err != nil {
		return contentSum{}
	}
	return sha256.Sum256(data)
}

func (w *configWatch) read() (*config.File, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sums = make(map[string]contentSum) // changes from now on lead to a reload
	w.written, w.fitted = config.File{}, nil
	f, err := config.Read(w.path, config.Options{LookupEnv: os.LookupEnv, ReadConfig: w.content, ReadFile: w.content, Run: w.run})
	if err != nil {
		return nil, err
	}
	w.written = *f
	w.fitted = w.fit()
	f.Clusters = slices.Clone(w.fitted)
	var names []string
	for _, s := range f.Stores {
		names = append(names, s.Files()...)
	}
	for _, c := range f.Clusters {
		names = append(append(names, c.CACert, c.Cert, c.Key), c.Encryption.KeyFiles()...)
	}
	for _, name := range names { // starts all reads first, so that the waits for files that hang overlap
		if name != "" {
			w.files.reading(name)
		}
	}
	w.know(names)
	for i := range f.Clusters {
		f.Clusters[i].Files = w.sumOf(f.Clusters[i].Encryption)
	}
	return f, nil
}

// fit returns the clusters of the file for this host as it is now.
func (w *configWatch) fit() []config.Cluster {
	f := w.written
	f.Clusters = slices.Clone(f.Clusters)
	endpoints.Fit(&f, w.path == endpoints.ServiceConfig)
	return f.Clusters
}

// know reads the files that were not read yet. The worker reports the errors.
func (w *configWatch) know(names []string) {
	for _, name := range names {
		if _, known := w.sums[name]; name != "" && !known {
			_, _ = w.content(name)
		}
	}
}

// sumOf returns one hash of all key files, which a worker reads only when it is opened.
func (w *configWatch) sumOf(e config.Encryption) string {
	all := sha256.New()
	for _, name := range e.KeyFiles() {
		sum := w.sums[name]
		all.Write(sum[:]) // a hash returns no error
	}
	return hex.EncodeToString(all.Sum(nil))
}

// changed reports whether a file, or the member of this host, has changed. A file that hangs counts as unchanged.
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
