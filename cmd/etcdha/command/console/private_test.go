package console

import (
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/need"
)

func TestPrivateClosesOnlyARegularFileThatItWrites(t *testing.T) {
	regular := func(name string) error { return os.WriteFile(name, nil, 0o600) }
	pipe := func(name string) error { return unix.Mkfifo(name, 0o600) }
	for _, s := range []struct {
		name   string
		create func(name string) error
		text   string
		want   fs.FileMode
	}{
		{"file", regular, "secret", 0o600},
		{"file without output", regular, "", 0o664},
		{"named pipe", pipe, "secret", 0o664},
	} {
		name := filepath.Join(t.TempDir(), "out")
		must.Do(s.create(name))
		must.Do(os.Chmod(name, 0o664))
		f := must.Get(os.OpenFile(name, os.O_RDWR, 0))
		defer f.Close()

		var log strings.Builder
		c := Console{Log: slog.New(slog.NewTextHandler(&log, nil))}
		must.Get(io.Copy(c.Private(NewScreen(f)), strings.NewReader(s.text)))

		if got := must.Get(f.Stat()).Mode().Perm(); got != s.want {
			t.Errorf("%s: mode %o, want %o", s.name, got, s.want)
		}
		if log.Len() > 0 {
			t.Errorf("%s: logged %s", s.name, &log)
		}
	}
}

// Not even root can change the mode of a file in /proc. The file has the name of this process, so it is written back as it is.
func TestPrivateWritesToAFileThatItCannotClose(t *testing.T) {
	need.Linux(t)
	const name = "/proc/self/comm"
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	var log strings.Builder
	c := Console{Log: slog.New(slog.NewTextHandler(&log, nil))}
	w := c.Private(f)
	for range 2 {
		must.Get(io.WriteString(w, strings.TrimSpace(string(must.Get(os.ReadFile(name))))))
	}

	if got := strings.Count(log.String(), "cannot change the mode"); got != 1 {
		t.Errorf("%d warnings, want 1: %s", got, &log)
	}
}
