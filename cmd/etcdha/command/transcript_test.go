package command

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/membercmd"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/golden"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/membershiptest"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// TestTranscripts runs the stories in testdata/member. Each has a cluster in memory, the commands of an operator,
// events, and the output. A line begins with
//
//	#      a comment
//	|      the cluster, in the syntax of membershiptest.Parse
//	>      an event; see (*teller).happen
//	$      a command line
//	?      a request to print the real state of the cluster
//
// The output follows its command. Lines of stdout are indented by four spaces, lines of stderr begin with two
// exclamation marks, questions on the terminal and their answers with question marks. An exit code other than 0 is
// last.
func TestTranscripts(t *testing.T) {
	rounds.FullOnly(t)
	stories, err := filepath.Glob("testdata/member/*.txt")
	if err != nil || len(stories) == 0 {
		t.Fatalf("no stories: %v", err)
	}
	for _, story := range stories {
		story, err := filepath.Abs(story) // the directory changes below
		if err != nil {
			t.Fatal(err)
		}
		t.Run(strings.TrimSuffix(filepath.Base(story), ".txt"), func(t *testing.T) {
			written, err := os.ReadFile(story)
			if err != nil {
				t.Fatal(err)
			}
			told := newTeller(t).tell(string(written))
			if *golden.Update {
				if err := os.WriteFile(story, []byte(told), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if told != string(written) {
				t.Errorf("the output has changed; -update rewrites the story\n%s", firstDifference(string(written), told))
			}
		})
	}
}

// firstDifference describes the first line in which two texts differ.
func firstDifference(want, got string) string {
	a, b := strings.Split(want, "\n"), strings.Split(got, "\n")
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return fmt.Sprintf("line %d\n- %s\n+ %s\n\nall of it:\n%s", i+1, a[i], b[i], got)
		}
	}
	return "one text is shorter; all of it:\n" + got
}

// teller runs one story.
type teller struct {
	t          *testing.T
	cluster    *membershiptest.Cluster
	foreign    *membershiptest.Cluster // another cluster, which also answers
	answers    []string                // to questions on the terminal
	kubernetes *storyRegistry          // the kube-apiservers of the cluster
	backup     error                   // the error of the next backup
	printed    bytes.Buffer
}

// newTeller replaces the connection to a real cluster by a cluster in memory.
func newTeller(t *testing.T) *teller {
	tell := &teller{t: t}
	swap(t, &option.ConnectMembers, func(etcdclient.Config) option.MemberClient {
		return &world{tell.cluster, tell.foreign, tell.kubernetes}
	})
	swap(t, &cmdline.Now, func() time.Time { return tell.cluster.Now() })
	swap(t, &cmdline.Sleep, func(ctx context.Context, d time.Duration) error { return tell.cluster.Sleep(ctx, d) })
	swap(t, &host.LookupHost, lookUp)
	swap(t, &host.IsOwnAddress, func(string) bool { return false }) // this machine may have the address of a simulated member
	swap(t, &cmdline.Operator, func() string { return "ops@cp-1 (pid 4711)" })
	swap(t, &console.CanAsk, func() bool { return len(tell.answers) > 0 })
	swap(t, &console.Ask, tell.answer)

	swap(t, &membercmd.TakeBackup, func(context.Context, *option.Writer, etcdclient.Config, snapshot.SaveOptions) ([]string, error) {
		if tell.backup != nil {
			return nil, tell.backup
		}
		return []string{"20261121T030000Z-r90000-3f9a in file:///var/backups/etcd"}, nil
	})

	t.Chdir(t.TempDir())
	return tell
}

// swap sets a variable until the test ends.
func swap[T any](t *testing.T, variable *T, value T) {
	before := *variable
	*variable = value
	t.Cleanup(func() { *variable = before })
}

// tell runs a story, and returns it with the current output.
func (t *teller) tell(story string) string {
	var told strings.Builder
	var cluster []string
	lines := strings.Split(strings.TrimRight(story, "\n"), "\n")

	for i := 0; i < len(lines); i++ {
		line := lines[i]
		fmt.Fprintln(&told, line)
		mark, rest, _ := strings.Cut(line, " ")
		switch mark {
		case "|":
			cluster = append(cluster, rest)
			if i+1 == len(lines) || !strings.HasPrefix(lines[i+1], "|") {
				t.cluster = membershiptest.New(t.t, strings.Join(cluster, "\n"))
				t.kubernetes = &storyRegistry{cluster: t.cluster, marks: make(map[uint64]apiserver.Withdrawal)}
				cluster = nil
			}
			continue
		case ">":
			if err := t.happen(rest); err != nil {
				t.t.Fatalf("line %d: > %s: %v", i+1, rest, err)
			}
			continue
		case "$":
			t.run(rest)
		case "?":
			fmt.Fprintln(t.stdout(), t.cluster)
			if !t.cluster.HasQuorum() {
				fmt.Fprintln(t.stdout(), "QUORUM IS LOST")
			}
			if marked := t.kubernetes.marked(); marked != "" {
				fmt.Fprintln(t.stdout(), "withdrawn:", marked)
			}
		default:
			continue
		}

		for i+1 < len(lines) && (lines[i+1] == "" || strings.HasPrefix(lines[i+1], "  ")) {
			i++ // skip the recorded output
		}
		told.Write(t.printed.Bytes())
		t.printed.Reset()
		if i+1 < len(lines) {
			fmt.Fprintln(&told)
		}
	}

	return told.String()
}

// logTime matches the time of a log line, which is that of the real clock.
var logTime = regexp.MustCompile(`time=\S+ `)

// run runs a command line.
func (t *teller) run(line string) {
	args, err := splitWords(line)
	if err != nil {
		t.t.Fatal(err)
	}

	t.t.Setenv("ETCDHA_ENDPOINTS", strings.Join(t.cluster.Endpoints(), ","))
	app := newApp("test")
	app.Writer, app.ErrWriter = t.stdout(), t.stderr()

	t.cluster.Recover()
	err = runApp(t.t.Context(), app, args)
	switch {
	case err == nil:
		return
	case errors.Is(err, membershiptest.ErrCrashed):
		fmt.Fprintln(&t.printed, "  = killed")
		return
	}

	fmt.Fprintln(t.stderr(), "etcdha:", err)
	if hint := fail.Hint(err); !hint.IsZero() {
		fmt.Fprintln(t.stderr(), "hint:", hint)
	}
	fmt.Fprintf(&t.printed, "  = exit %d\n", exitCodeOf(err))
}

// exitCodeOf returns the exit code that main uses for an error.
func exitCodeOf(err error) int {
	switch {
	case errors.Is(err, fail.ErrUsage):
		return 2
	case errors.Is(err, fail.ErrUnsafe):
		return 11
	case errors.Is(err, storage.ErrUnavailable):
		return 12
	case errors.Is(err, fail.ErrFindings):
		return 13
	}
	return 1
}

func (t *teller) stdout() io.Writer { return &marked{to: &t.printed, mark: "    "} }
func (t *teller) stderr() io.Writer { return &marked{to: &t.printed, mark: "  !! "} }

// marked writes a mark before each line. Each line is written at once.
type marked struct {
	to   *bytes.Buffer
	mark string
	part []byte
}

func (m *marked) Write(p []byte) (int, error) {
	m.part = append(m.part, p...)
	for {
		line, rest, whole := bytes.Cut(m.part, []byte("\n"))
		if !whole {
			return len(p), nil
		}
		text := m.mark + logTime.ReplaceAllString(string(line), "")
		fmt.Fprintln(m.to, strings.TrimRight(text, " "))
		m.part = rest
	}
}

// splitWords splits a command line like a shell, with single quotes.
func splitWords(line string) ([]string, error) {
	var args []string
	var word strings.Builder
	quoted, in := false, false

	for _, r := range line {
		switch {
		case r == '\'':
			quoted, in = !quoted, true
		case r == ' ' && !quoted:
			if in {
				args = append(args, word.String())
			}
			word.Reset()
			in = false
		default:
			word.WriteRune(r)
			in = true
		}
	}

	if quoted {
		return nil, fmt.Errorf("unclosed quote in %q", line)
	}
	if in {
		args = append(args, word.String())
	}
	return args, nil
}
