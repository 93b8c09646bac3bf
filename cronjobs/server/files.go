package server

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"

	"github.com/etcdha/etcdha/internal/textfile"
)

// fileCache caches a value that is parsed from files. If the files become invalid, the last valid value stays in use.
type fileCache[T any] struct {
	mu        sync.Mutex
	contents  [][]byte // file contents from which value was parsed
	value     T
	lastError string // the error that was logged last
}

// load reads the files and returns their parsed value. It calls parse only if the contents have changed. It returns an
// error only if the files have never been valid.
func (c *fileCache[T]) load(log *slog.Logger, parse func([][]byte) (T, error), paths ...string) (T, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	data, err := readAll(paths)
	if err == nil && c.contents != nil && equalContents(data, c.contents) {
		c.lastError = ""
		return c.value, nil
	}

	var value T
	if err == nil {
		value, err = parse(data)
	}

	switch {
	case err == nil:
		c.contents = data
		c.value = value
		c.lastError = ""
	case c.contents == nil:
		return value, err
	case err.Error() != c.lastError:
		c.lastError = err.Error()
		log.Error("cannot reload a TLS or token file: the server keeps using the previous version", "files", paths, "error", err)
	}
	return c.value, nil
}

func readAll(paths []string) ([][]byte, error) {
	var all [][]byte
	for _, path := range paths {
		data, err := textfile.Read(path)
		if err != nil {
			return nil, err
		}
		all = append(all, data)
	}
	return all, nil
}

func equalContents(a, b [][]byte) bool {
	for i := range a {
		if !bytes.Equal(a[i], b[i]) {
			return false
		}
	}
	return true
}

// parsePair parses the server certificate from the contents of certFile and keyFile, in that order.
func parsePair(files [][]byte) (*tls.Certificate, error) {
	cert, certErr := textfile.FindPEM("the file", files[0], textfile.Certificate)
	key, keyErr := textfile.FindPEM("the key file", files[1], textfile.PrivateKey)
	pair, err := tls.X509KeyPair(cert, key)
	err = cmp.Or(certErr, keyErr, err)
	if err != nil {
		return nil, fmt.Errorf("read the server's certificate: %w", err)
	}
	return &pair, nil
}

// parsePool parses the contents of clientCAFile into a certificate pool.
func parsePool(files [][]byte) (*x509.CertPool, error) {
	cas, err := textfile.FindPEM("the file", files[0], textfile.Certificate)
	if err != nil {
		return nil, fmt.Errorf("read the client CA: %w", err)
	}

	pool := x509.NewCertPool()
	added := pool.AppendCertsFromPEM(cas)
	if !added {
		return nil, errors.New("read the client CA: the file has no valid certificate")
	}
	return pool, nil
}

// parseToken returns the first line of tokenFile. etcdha reads all secret files in this way.
func parseToken(files [][]byte) ([]byte, error) {
	token := strings.TrimSpace(textfile.FirstLine(files[0]))
	if token == "" {
		return nil, errors.New("cannot read the token: the first line of the file is empty")
	}
	return []byte(token), nil
}

// tokenFile is the file that holds the access token.
type tokenFile struct {
	path  string
	log   *slog.Logger
	cache fileCache[[]byte]
}

// read returns the token, or nil if no valid token is available.
func (f *tokenFile) read() []byte {
	if f.path == "" {
		return nil
	}
	token, err := f.cache.load(f.log, parseToken, f.path)
	if err != nil {
		return nil
	}
	return token
}
