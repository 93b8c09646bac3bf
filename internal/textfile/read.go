package textfile

import (
	"crypto/tls"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/etcdha/etcdha/internal/fail"
)

// MaxSize limits a file that is read whole, in bytes. No configuration or key is that large, but a db given by mistake can be.
const MaxSize = 16 << 20

var errTooLarge = fail.WithHint(fmt.Errorf("larger than %d MiB, the limit for a text file", MaxSize>>20), "check the name of the file")

// Read is [os.ReadFile] with the limit of [MaxSize]. It does not decode the text.
func Read(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadAll(name, f)
}

// ReadFS is [fs.ReadFile] with the limit of [MaxSize].
func ReadFS(root fs.FS, name string) ([]byte, error) {
	f, err := root.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadAll(name, f)
}

// ReadAll is [io.ReadAll] with the limit of [MaxSize]. The name appears in the error.
func ReadAll(name string, r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, MaxSize+1))
	if len(data) > MaxSize {
		return nil, &fs.PathError{Op: "read", Path: name, Err: errTooLarge}
	}
	return data, err
}

// CheckSize applies [MaxSize] to files that a library will read. It leaves other errors to that library.
func CheckSize(names ...string) error {
	for _, name := range names {
		if info, err := os.Stat(name); err == nil && info.Size() > MaxSize {
			return &fs.PathError{Op: "read", Path: name, Err: errTooLarge}
		}
	}
	return nil
}

// KeyPair is [tls.LoadX509KeyPair] with the limit of [MaxSize].
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := Read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := Read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
