package initcmd

import (
	"os"
	"testing"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestAProofThatHasJustPassedIsNotRepeated(t *testing.T) {
	t.Chdir(t.TempDir())
	configure(t, etcdtest.Start(t, nil), "https://chat.invalid/first")

	passes := true
	proves := func(hosts ...string) (hasRun bool) {
		s := &setup{new(initOptions), new(cmdline.Call), t.Output()}
		for _, name := range hosts {
			expect.NoError(t, s.hosts.Set(name))
		}
		f, err := option.ReadConfig(configFile)
		expect.NoError(t, err)

		record := proofRecord{file: "record", digest: s.digestOf(t.Context(), f, nil)}
		expect.NoError(t, s.proveOnce(record, func() (bool, error) {
			hasRun = true
			return passes, nil
		}))
		return hasRun
	}

	equal(t, "the first init proves", proves(), true)
	equal(t, "init --hosts proves again", proves("cp2"), false)

	for _, name := range []string{configFile, nodeKey, "etc/secrets/etcdha/webhook"} {
		write(t, name, read(t, name)+"\n")
		equal(t, "it proves after a change of "+name, proves("cp2"), true)
	}

	old := cmdline.Now().Add(-proofLifetime)
	expect.NoError(t, os.Chtimes("record", old, old))
	equal(t, "it proves after an hour", proves("cp2"), true)

	passes = false
	equal(t, "init without --hosts proves again", proves(), true)
	equal(t, "init --hosts proves after that has failed", proves("cp2"), true)
}
