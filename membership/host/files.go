package host

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/membership/apiserver"
)

// HasContent reports whether a file has content, which may be unreadable.
func HasContent(name string) bool {
	text, err := os.ReadFile(name)
	return len(bytes.TrimSpace(text)) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist)
}

// WriteFile writes a file whole or not at all. Owner, mode and attributes of an existing one stay.
func WriteFile(name, text string) error {
	err := apiserver.ReplaceFile(name, []byte(text))
	if errors.Is(err, fs.ErrNotExist) {
		err = createFile(name, text)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

func createFile(name, text string) error {
	f, err := atomicfile.Create(name)
	if err != nil {
		return err
	}
	defer f.Abort()
	if _, err := io.WriteString(f, text); err != nil {
		return err
	}
	return f.CommitNew()
}
