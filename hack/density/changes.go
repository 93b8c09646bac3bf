package main

import (
	"fmt"
	"math"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
)

// A span is a range of lines, including both ends.
type span struct{ first, last int }

func (s span) overlaps(other span) bool {
	return max(s.first, other.first) <= min(s.last, other.last)
}

// hunkHeader captures the first new line and the number of new lines. git omits a number of 1.
var hunkHeader = regexp.MustCompile(`^@@ \S+ \+(\d+)(?:,(\d+))? @@`)

// changedLines returns the lines of each Go file in the working tree that are new since a commit.
func changedLines(since string) (map[string][]span, error) {
	if _, err := git("cat-file", "-e", since+"^{commit}"); err != nil {
		return nil, fmt.Errorf("cannot find the new lines without commit %.8s: %w\n"+
			"hint: this check needs a git clone with its history; in a shallow one, run git fetch --unshallow", since, err)
	}
	// Most flags override settings of the user. With ">" for a new line, source text cannot look like a header.
	diff, err := git("diff", "--unified=0", "--inter-hunk-context=0", "--diff-algorithm=myers", "--find-renames", "--diff-filter=d",
		"--no-prefix", "--no-color", "--no-ext-diff", "--relative", "--output-indicator-new=>", since, "--", "*.go", ":!*/testdata/*")
	if err != nil {
		return nil, err
	}
	untracked, err := git("ls-files", "--others", "--exclude-standard", "--", "*.go", ":!*/testdata/*")
	if err != nil {
		return nil, err
	}
	changed := parseDiff(diff)
	for file := range strings.Lines(untracked) {
		changed[strings.TrimSpace(file)] = []span{{1, math.MaxInt}}
	}
	return changed, nil
}

func parseDiff(diff string) map[string][]span {
	changed := map[string][]span{}
	var file string
	for line := range strings.Lines(diff) {
		if name, ok := strings.CutPrefix(line, "+++ "); ok {
			file = strings.TrimSpace(name)
		}
		if hunk := hunkHeader.FindStringSubmatch(line); hunk != nil {
			first, _ := strconv.Atoi(hunk[1])
			count := 1
			if hunk[2] != "" {
				count, _ = strconv.Atoi(hunk[2])
			}
			changed[file] = append(changed[file], span{first, first + count - 1})
		}
	}
	return changed
}

func git(args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command("git", append([]string{"-c", "core.quotePath=false"}, args...)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, strings.TrimSpace(stderr.String()))
	}
	return string(out), nil
}
