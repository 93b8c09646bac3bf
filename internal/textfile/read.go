package textfile

import (
	"crypto/tls"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/etcdha/etcdha/internal/fail"
)

// MaxSize is the maximum size in bytes of a file that is read into memory. Configuration and key files are much smaller.
// The limit protects against a db file that is passed by mistake.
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

// CheckSize returns an error if a file is larger than [MaxSize]. Use it before a library reads the files. It ignores other
// problems, which the library will report.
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
