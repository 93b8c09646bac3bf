package command

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/text"
)

// run returns what a command line prints to stdout.
func run(t *testing.T, line string) string {
	t.Helper()
	app, out := newApp("v1.2.3"), new(bytes.Buffer)
	app.Writer = out
	if err := runApp(t.Context(), app, append([]string{"etcdha"}, strings.Fields(line)...)); err != nil {
		t.Errorf("etcdha %s: %v", line, err)
	}
	return out.String()
}

// People add --help to the line that they have typed so far.
func TestHelpAnywhere(t *testing.T) {
	rounds.FullOnly(t)
	for line, want := range map[string]string{
		"":                                 "etcdha - ",
		"--help":                           "etcdha - ",
		"-h":                               "etcdha - ",
		"member":                           "etcdha member - ",
		"restore x.db --help":              "etcdha restore - ",
		"restore --data-dir d x.db -h":     "etcdha restore - ",
		"--help snapshot save":             "etcdha snapshot save - ",
		"snapshot --help save x.db":        "etcdha snapshot save - ",
		"snapshot save --store --help":     "etcdha snapshot save - ",
		"snapshot save --unknown x -h":     "etcdha snapshot save - ",
		"help snapshot save":               "etcdha snapshot save - ",
		"help connection":                  "etcdha help connection - ",
		"help keys":                        "etcdha help keys - ",
		"help azblob":                      "etcdha help azblob - ",
		"help s3":                          "etcdha help s3 - ",
		"version":                          "etcdha v1.2.3\n",
		"--version":                        "etcdha v1.2.3\n",
		"-v":                               "etcdha v1.2.3\n",
		"snapshot save x.db --version":     "etcdha v1.2.3\n",
		"--endpoints x:1 member status -h": "etcdha member status - ",
	} {
		if got := run(t, line); !strings.HasPrefix(got, want) {
			t.Errorf("etcdha %s prints\n%swant %s...", line, got, want)
		}
	}
}

// Each page has all flags of its command. Some are on the page of a topic, which the page of the command names.
func TestHelpHasEveryFlag(t *testing.T) {
	rounds.FullOnly(t)
	topics := make(map[string]string)
	for _, topic := range helpTopics() {
		topics[topic.Name] = run(t, "help "+topic.Name)
		checkWidth(t, topics[topic.Name], topic)
	}
	eachPath(newApp("").Commands, nil, func(path []string, c *cli.Command) {
		line := strings.Join(path, " ")
		page := run(t, line+" --help")
		checkWidth(t, page, c)
		for name, topic := range topics {
			if strings.Contains(page, "etcdha help "+name) {
				page += topic
			}
		}
		for _, f := range c.VisibleFlags() {
			if !strings.Contains(strings.NewReplacer(",", " ", "\n", " ").Replace(page), "--"+f.Names()[0]+" ") {
				t.Errorf("etcdha %s --help does not lead to --%s", line, f.Names()[0])
			}
		}
	})
}

// A placeholder such as "slack" would read as the only value of its flag.
func TestPlaceholdersAreNames(t *testing.T) {
	isName := regexp.MustCompile(`^[^a-z]*$`).MatchString

	eachPath(slices.Concat(newApp("").Commands, helpTopics()), nil, func(path []string, c *cli.Command) {
		for _, f := range c.VisibleFlags() {
			words := strings.Fields(flagRow(f, "").Name)
			last := words[len(words)-1]
			if !strings.HasPrefix(last, "-") && !isName(last) {
				t.Errorf("etcdha %s %s: the placeholder %q is not a name in capitals", strings.Join(path, " "), words[0], last)
			}
		}
	})
}

// checkWidth allows only lines to run to be wider than the screen.
func checkWidth(t *testing.T, page string, c *cli.Command) {
	t.Helper()
	for line := range strings.SplitSeq(page, "\n") {
		limit := console.ScreenWidth
		if strings.Contains(c.UsageText, strings.TrimSpace(line)) {
			limit = maxHelpWidth
		}
		if text.Width(line) > limit {
			t.Errorf("a line is too long: %s", line)
		}
	}
}

// Each page begins with lines that can be typed.
func TestHelpExamplesAreValidCommands(t *testing.T) {
	rounds.FullOnly(t)
	check := func(page string, c *cli.Command) {
		lines := strings.Split(strings.ReplaceAll(c.UsageText, "\\\n", ""), "\n")
		if len(lines) > 3 {
			t.Errorf("%s has %d lines to run", page, len(lines))
		}
		for _, line := range lines {
			parses(t, page, line)
		}
	}
	for _, topic := range helpTopics() {
		check(topic.HelpName, topic)
	}
	eachPath(newApp("").Commands, nil, func(path []string, c *cli.Command) {
		page := "etcdha " + strings.Join(path, " ")
		if len(c.Flags) > 0 && !c.Hidden {
			if c.UsageText != page && !strings.Contains(c.UsageText, page+" ") {
				t.Errorf("got the usage text %q, want an example of %q", c.UsageText, page)
			}
		}
		check(page, c)
	})
}

func eachPath(commands []*cli.Command, above []string, f func(path []string, c *cli.Command)) {
	for _, c := range commands {
		path := append(slices.Clone(above), c.Name)
		f(path, c)
		eachPath(c.Subcommands, path, f)
	}
}
