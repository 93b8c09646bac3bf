package config_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	_ "time/tzdata" // the zones of the files, wherever the test runs

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/golden"
)

// world has the variables and files that the test configurations refer to.
var world = config.Options{
	LookupEnv: func(name string) (string, bool) {
		value, ok := map[string]string{"SECRET": "hunter2", "EMPTY": "", "TWO_LINES": "a\nhunter2", "DOLLAR": "${SECRET}",
			"ON_CALL_URL": "https://example.com/hunter2", "CHAT_TOKEN": "hunter2", "BUCKET": "backups"}[name]
		return value, ok
	},
	ReadFile: func(name string) ([]byte, error) {
		content, ok := map[string]string{
			"empty":            "",
			"empty-line":       "\nhunter2\n",
			"password":         "hunter2\r\nof root\n",
			"chat-url":         "https://chat.example.com/hunter2\n",
			"token":            "hunter2",
			"s3-access-key":    "AKIA\n",
			"s3-secret-key":    "hunter2\n",
			"staging-password": "hunter2",
			"accessKey":        "AKIA\n",
			"secretKey":        "hunter2\n",
		}[filepath.Base(name)]
		switch {
		case ok:
			return []byte(content), nil
		case filepath.Base(name) == "forbidden":
			return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrPermission}
		}
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	},
}

// Each invalid file gives the errors in the .txt file beside it.
func TestWrongFiles(t *testing.T) {
	files, err := filepath.Glob("testdata/wrong/*.yaml")
	if err != nil || len(files) < 50 {
		t.Fatalf("%d wrong files (%v), want at least 50", len(files), err)
	}
	for _, path := range files {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".yaml"), func(t *testing.T) {
			file, err := config.Read(path, world)
			if file != nil || err == nil {
				t.Fatal("no error")
			}
			checkErrors(t, err)
			answer := strings.ReplaceAll(err.Error(), "testdata/wrong/", "") + "\n"
			goldenFile := strings.TrimSuffix(path, ".yaml") + ".txt"
			if *golden.Update {
				if err := os.WriteFile(goldenFile, []byte(answer), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(goldenFile)
			if err != nil {
				t.Fatal(err)
			}
			if answer != string(want) {
				t.Errorf("the error is\n%s\nwant\n%s", answer, want)
			}
		})
	}
}

// checkErrors checks what holds for all errors.
func checkErrors(t *testing.T, err error) {
	t.Helper()
	all, ok := errors.AsType[config.Errors](err)
	if !ok || len(all) == 0 {
		t.Fatalf("got %v (%T), want a list of errors", err, err)
	}
	if !errors.Is(err, fail.ErrUsage) {
		t.Fatalf("got the error %v, want %v", err, fail.ErrUsage)
	}

	for i, one := range all {
		if one.What == "" || one.Fix == "" {
			t.Errorf("got %+v, want both a problem and a fix", one)
		}
		if one.File == "" {
			t.Errorf("%+v names no file", one)
		}
		expect.Omits(t, one.Error(), "\n")
		if strings.Contains(strings.ToLower(one.Error()), "hunter2") {
			t.Errorf("%v contains a secret", one)
		}
		if strings.Contains(one.Error(), config.Placeholder) {
			t.Errorf("%v is about an unknown value", one)
		}
		if i > 0 && one.Line < all[i-1].Line {
			t.Errorf("%v comes after line %d", one, all[i-1].Line)
		}
	}
}
