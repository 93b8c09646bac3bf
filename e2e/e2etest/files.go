package e2etest

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// FlipByte changes a byte of a file; a negative offset counts from the end.
func FlipByte(file string, offset int64) error {
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()

	if offset < 0 {
		fi, err := f.Stat()
		if err != nil {
			return err
		}
		offset += fi.Size()
	}

	b := make([]byte, 1)
	if _, err := f.ReadAt(b, offset); err != nil {
		return err
	}
	b[0] ^= 0x40
	_, err = f.WriteAt(b, offset)
	return err
}

// WithChecksum returns a record with its correct SHA-256.
func WithChecksum(record []byte) []byte {
	body := record[:len(record)-sumLength]
	return fmt.Appendf(bytes.Clone(body), ",\n  \"sha256\": \"%x\"\n}\n", sha256.Sum256(body))
}

// sumLength is the length of the last member of a record, with the closing bracket; see
// docs/recover-by-hand.md.
const sumLength = 83

// WriteFile writes a file that only its owner may read.
func WriteFile(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// ShortDir returns a directory for sockets, whose paths must be short.
func ShortDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// ReadFile returns the content of a file.
func ReadFile(t *testing.T, file string) []byte {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// ReadJSON decodes a JSON file into v.
func ReadJSON(t *testing.T, file string, v any) {
	t.Helper()
	Unmarshal(t, string(ReadFile(t, file)), v)
}

// Unmarshal decodes JSON into v.
func Unmarshal(t *testing.T, data string, v any) {
	t.Helper()
	if err := json.Unmarshal([]byte(data), v); err != nil {
		t.Fatalf("%v in %s", err, data)
	}
}

// OnlyFile returns the only file of that name in a store.
func OnlyFile(t *testing.T, store, name string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(store, "*/*/snapshots/*", name))
	if err != nil || len(files) != 1 {
		t.Fatalf("%d files %s in the store: %v", len(files), name, err)
	}
	return files[0]
}

// FileSize returns the size of a file in bytes.
func FileSize(t *testing.T, file string) int64 {
	t.Helper()
	fi, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	return fi.Size()
}
