package command

import (
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// The man page has every command and topic, each with its description and flags. e2e/install reads it with man.
func TestManPageHasAllHelp(t *testing.T) {
	rounds.FullOnly(t)
	page := run(t, "man")

	check := func(name string, c *cli.Command) {
		_, section, found := strings.Cut(page, "\n.SS "+roff(name)+"\n")
		if !found {
			t.Errorf("%s is missing", name)
			return
		}
		section, _, _ = strings.Cut(section, "\n.S")

		want := append(strings.Split(c.Description, "\n"), c.Usage, c.UsageText, c.ArgsUsage)
		for _, f := range c.VisibleFlags() {
			if topic := f.(cli.CategorizableFlag).GetCategory(); topic == "" || topic == c.Name {
				want = append(want, "--"+f.Names()[0])
			}
		}
		for _, text := range want {
			if !strings.Contains(section, roff(text)) {
				t.Errorf("%s lacks %q", name, text)
			}
		}
	}

	eachPath(newApp("").Commands, nil, func(path []string, c *cli.Command) {
		if !c.Hidden {
			check("etcdha "+strings.Join(path, " "), c)
		}
	})
	for _, topic := range helpTopics() {
		check(topic.HelpName, topic)
	}
}

func TestRoffKeepsText(t *testing.T) {
	if got, want := roff(".a --b 'c' \\\n.d"), `\&.a \-\-b \(aqc\(aq \e`+"\n"+`\&.d`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
