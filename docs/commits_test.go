package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/manual"
)

// shortCommit is the length of the shortest id that git prints for a commit.
const shortCommit = 7

var (
	commitSpan = regexp.MustCompile("`([0-9a-f]{7,40})`")

	// linkTarget matches the part of a link that a reader does not see. A link to a section of the changelog has a commit there.
	linkTarget = regexp.MustCompile(`\]\([^)]*\)`)
)

// The other pages describe the present. Only somebody who upgrades, or reads an old store, needs to know a commit.
func TestOnlyPagesAboutOldReleasesNameCommits(t *testing.T) {
	aboutOldReleases := []string{"CHANGELOG.md", "docs/store-format.md"}
	releases, commits := listOfReleases(t)

	for _, page := range manual.Pages(t) {
		if slices.Contains(aboutOldReleases, page) {
			continue
		}

		text := strings.Replace(read(t, page), releases, "", 1)
		text = linkTarget.ReplaceAllString(text, "]")

		for _, commit := range commits {
			if strings.Contains(text, commit[:shortCommit]) {
				t.Errorf("%s names the commit %s; move that fact to %s", page, commit, strings.Join(aboutOldReleases, " or "))
			}
		}
	}
}

// A reader takes the steps in the sections above that of their commit, so each released commit needs a section.
func TestChangelogHasEveryRelease(t *testing.T) {
	_, commits := listOfReleases(t)

	for _, commit := range commits {
		if err := manual.Find(tree, "CHANGELOG.md#"+commit); err != nil {
			t.Error(err)
		}
	}
}

// listOfReleases returns the section of testing.md that lists the released commits, and those commits.
func listOfReleases(t *testing.T) (section string, commits []string) {
	t.Helper()
	_, section, _ = strings.Cut(read(t, "docs/testing.md"), "\n## What was released\n")
	section, _, _ = strings.Cut(section, "\n#")

	for _, match := range commitSpan.FindAllStringSubmatch(section, -1) {
		commits = append(commits, match[1])
	}
	if len(commits) == 0 {
		t.Fatal(`docs/testing.md names no commit under "What was released"`)
	}

	slices.Sort(commits)
	return section, slices.Compact(commits)
}
