package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
)

func TestPipelineRuns(t *testing.T) {
	file := filepath.Join(t.TempDir(), "out")
	p := pipeline{{"echo", "stream"}, {"cat"}, {"tr", "a-z", "A-Z"}, {"dd", "status=none", "of=" + file}}
	u, err := measure(t.Context(), p, environment(t.TempDir()))
	expect.NoError(t, err)
	if u.wall <= 0 || u.cpu <= 0 {
		t.Errorf("got the usage %+v, want a positive wall time and CPU time", u)
	}
	if written, err := os.ReadFile(file); string(written) != "STREAM\n" {
		t.Errorf("it wrote %q, %v", written, err)
	}
}

// If one command fails, the pipeline fails. The commands before it end because nothing reads their output.
func TestPipelineFails(t *testing.T) {
	need.Programs(t, "yes")
	for _, c := range []struct {
		name string
		p    pipeline
		want []string
	}{
		{"first", pipeline{{"sh", "-c", "echo no snapshot >&2; exit 3"}, {"cat"}}, []string{"run sh -c", "exit status 3", "no snapshot"}},
		{
			"middle",
			pipeline{{"yes"}, {"sh", "-c", "echo no recipient >&2; exit 4"}, {"cat"}},
			[]string{"run yes: signal: broken pipe", "exit status 4", "no recipient"},
		},
		{"last", pipeline{{"yes"}, {"false"}}, []string{"run yes: signal: broken pipe", "run false: exit status 1"}},
		{"never started", pipeline{{"yes"}, {"/nonexistent/age"}, {"cat"}}, []string{"run /nonexistent/age: ", "no such file"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := measure(t.Context(), c.p, environment(t.TempDir()))
			if err == nil {
				t.Fatal("it has not failed")
			}
			for _, want := range c.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("%v; want %s", err, want)
				}
			}
		})
	}
}
