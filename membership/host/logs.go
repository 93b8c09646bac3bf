package host

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/text"
)

const (
	// tailSize and tailLines limit how many bytes and lines are read from the end of a log. The limits are large so that the
	// message of a Go panic is still included, although long stack traces follow it.
	tailSize  = 256 << 10
	tailLines = 500

	// lineWidth limits the width of a log line. It is wide enough for the message and the error in etcd's JSON log.
	lineWidth = 500

	journalTimeout = 10 * time.Second
)

// containerLog returns the last lines of a log in the format of the CRI: time, stream, tag and text.
func containerLog(path string, lines int) []string {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()

	_, seekErr := f.Seek(-tailSize, io.SeekEnd)
	data, _ := io.ReadAll(io.LimitReader(f, tailSize)) // a partial log is better than none
	entries := strings.Split(string(data), "\n")
	if seekErr == nil {
		entries = entries[1:] // the first line is incomplete
	}

	var all strings.Builder
	for _, entry := range entries {
		if fields := strings.SplitN(entry, " ", 4); len(fields) == 4 {
			all.WriteString(fields[3])
			if fields[2] != "P" { // the tag P marks a partial line
				all.WriteString("\n")
			}
		}
	}
	return lastLines(all.String(), lines)
}

// journal returns the last lines of the log of a unit.
func journal(ctx context.Context, unit string, lines int) []string {
	return lastLines(readJournal(ctx, unit, "cat", lines), lines)
}

// journalUntilExit is like journal, but ends at the unit's last exit. If systemd has since restarted the unit, the output of
// the new process is omitted.
func journalUntilExit(ctx context.Context, unit string, lines int) []string {
	return lastLines(messagesUntilExit(readJournal(ctx, unit, "json", lines)), lines)
}

// readJournal returns the end of a unit's log in an output format of journalctl, or "" if it cannot be read.
func readJournal(ctx context.Context, unit, format string, lines int) string {
	ctx, cancel := context.WithTimeout(ctx, journalTimeout)
	defer cancel()

	count := strconv.Itoa(max(lines, tailLines))
	out, _ := exec.CommandContext(ctx, "journalctl", "-q", "--all", "-o", format, "-n", count, "-u", unit).Output()
	return string(out)
}

// Values of MESSAGE_ID in the journal, from systemd's message catalog.
const (
	unitFailedID       = "d9b373ed55a64feb8242e02dbe79a49c"
	unitSucceededID    = "7ad2d189f7e94e70a38c781354912448"
	restartScheduledID = "5eb03494b6584870a536b337290809b3"
)

// messagesUntilExit extracts the messages from a unit's JSON-encoded systemd journal entries. If systemd has restarted the
// unit after its last exit, the messages from that restart onward are omitted. Messages between the exit and the restart are
// kept, because the journal may record a process's last output after it has recorded the exit.
func messagesUntilExit(entries string) string {
	var messages []string
	restart := -1

	for line := range strings.Lines(entries) {
		var entry struct {
			ID      string          `json:"MESSAGE_ID"`
			Message json.RawMessage `json:"MESSAGE"`
		}
		if json.Unmarshal([]byte(line), &entry) != nil {
			continue
		}

		switch entry.ID {
		case restartScheduledID:
			restart = len(messages)
		case unitFailedID, unitSucceededID:
			restart = -1
		}
		messages = append(messages, journalText(entry.Message))
	}

	if restart > 0 {
		messages = messages[:restart]
	}
	return strings.Join(messages, "\n")
}

// journalText decodes a field of a journal entry. journalctl prints a value as an array of bytes if it has
// control characters, such as color codes, or is not UTF-8.
func journalText(field json.RawMessage) string {
	var value string
	if err := json.Unmarshal(field, &value); err == nil {
		return value
	}

	var raw []byte
	if err := json.Unmarshal(field, &raw); err != nil {
		return ""
	}
	return string(raw)
}

// stackLine matches the lines of a Go stack, which would hide the message of a panic.
var stackLine = regexp.MustCompile(`^(\t|goroutine \d+ |created by |\S+\(.*\)$)`)

func lastLines(log string, n int) (lines []string) {
	for line := range strings.Lines(log) {
		if line = strings.TrimRight(line, "\r\n"); line != "" && !stackLine.MatchString(line) {
			lines = append(lines, line)
		}
	}

	lines = lines[max(0, len(lines)-n):]
	for i, line := range lines {
		lines[i] = text.Fit(line, lineWidth)
	}
	return lines
}
