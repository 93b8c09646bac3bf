package host

import (
	"context"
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
	// tailSize and tailLines are how much of a log is read: enough to get past the stacks that a Go program prints when it panics.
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
	ctx, cancel := context.WithTimeout(ctx, journalTimeout)
	defer cancel()
	out, _ := exec.CommandContext(ctx, "journalctl", "-q", "-o", "cat", "-n", strconv.Itoa(max(lines, tailLines)), "-u", unit).Output()
	return lastLines(string(out), lines)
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
