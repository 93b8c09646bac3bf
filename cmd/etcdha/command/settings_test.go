package command

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cronjobs/config"
)

func TestEveryCommandIsWalked(t *testing.T) {
	const script = "e2e/testdata/host/nightly/every_command.txtar"
	content, err := os.ReadFile("../../../" + script)
	if err != nil {
		t.Fatal(err)
	}

	walked := []string{"init", "cronjob manifest"} // they make a configuration from their flags
	walked = append(walked, "recover read")        // only init runs it, with --config
	walked = append(walked, "status")              // --store changes its job, so the script runs only that form
	for _, line := range regexp.MustCompile(`(?m)^threeways .* etcdha (.*)$`).FindAllStringSubmatch(string(content), -1) {
		typed, err := splitArgs(newApp(""), strings.Fields(line[1]))
		if err != nil {
			t.Fatal(err)
		}
		walked = append(walked, strings.Join(typed.path, " "))
	}

	connects := func(f cli.Flag) bool { return f.Names()[0] == "store" || f.Names()[0] == "endpoints" }
	eachPath(newApp("").Commands, nil, func(path []string, c *cli.Command) {
		if name := strings.Join(path, " "); slices.ContainsFunc(c.Flags, connects) && !slices.Contains(walked, name) {
			t.Errorf("%s takes a store or a connection: add it to %s", name, script)
		}
	})
}

func TestEveryWriterIsSealed(t *testing.T) {
	const script = "e2e/testdata/host/long/sealed.txtar"
	content, err := os.ReadFile("../../../" + script)
	if err != nil {
		t.Fatal(err)
	}

	encrypts := func(f cli.Flag) bool { return f.Names()[0] == "encrypt-to" }
	eachPath(newApp("").Commands, nil, func(path []string, c *cli.Command) {
		name := strings.Join(path, " ")
		isRun := regexp.MustCompile(`(?m)^writes .* etcdha ` + name + ` `).Match(content)
		if slices.ContainsFunc(c.Flags, encrypts) && !isRun {
			t.Errorf("%s writes to a store: add it to %s", name, script)
		}
	})
}

// A new key of a cluster needs a decision: commands use it through option.Settings, or it is only for the daemon.
func TestEveryKeyOfAClusterIsDecided(t *testing.T) {
	forCommands := strings.Fields(`Name Endpoints Local CACert Cert Key InsecureTransport InsecureSkipVerify User Password Zones
		Stores Encryption WithFiles Keep KeepAllBefore Rehearsal OfHost`)
	forDaemon := strings.Fields(`DataDir SnapshotFrom Capture CaptureInterval ExtendLocks Audit Foreign Sample Budget Jobs Files ReadFor Line`)
	for field := range reflect.TypeFor[config.Cluster]().Fields() {
		if slices.Contains(forCommands, field.Name) == slices.Contains(forDaemon, field.Name) {
			t.Errorf("config.Cluster.%s: add it to one list here, and to the settings that docs/command-line.md names", field.Name)
		}
	}
}
