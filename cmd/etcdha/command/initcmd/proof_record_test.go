package initcmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot"
)

func TestOnlyMissingKeysAndUnreadFilesAreARisk(t *testing.T) {
	warning := snapshot.Check{Name: "alerts", Verdict: snapshot.NotComparable}

	expect.Equal(t, "a warning", hasRisk(snapshot.Checks{warning}), false)
	expect.Equal(t, "a missing key", hasRisk(snapshot.Checks{warning, {LacksKeys: true}}), true)
	expect.Equal(t, "unread files", hasRisk(snapshot.Checks{{FilesUnread: true}}), true)
}

func TestAProofThatHasJustPassedIsNotRepeated(t *testing.T) {
	t.Chdir(t.TempDir())
	configure(t, etcdtest.Start(t, nil), "https://chat.invalid/first")

	encryption := filepath.Join(t.TempDir(), "encryption.yaml")
	write(t, encryption, "key1")

	passes := true
	proves := func(hosts ...string) (hasRun bool) {
		s := &setup{initOptions: new(initOptions), Call: new(cmdline.Call), out: t.Output()}
		for _, name := range hosts {
			expect.NoError(t, s.hosts.Set(name))
		}
		f, err := option.ReadConfig(configFile)
		expect.NoError(t, err)
		f.Clusters[0].WithFiles = []string{encryption}

		record := proofRecord{file: "record", digest: s.digestOf(t.Context(), f, nil)}
		isReused, err := s.proveOnce(record, func() (bool, error) {
			hasRun = true
			return passes, nil
		})
		expect.NoError(t, err)
		expect.Equal(t, "reused", isReused, !hasRun)
		return hasRun
	}

	expect.Equal(t, "the first init proves", proves(), true)
	expect.Equal(t, "init --hosts proves again", proves("cp2"), false)

	for _, name := range []string{configFile, nodeKey, "etc/secrets/etcdha/webhook", encryption} {
		write(t, name, read(t, name)+"\n")
		expect.Equal(t, "it proves after a change of "+name, proves("cp2"), true)
	}

	expect.NoError(t, os.Remove(encryption))
	expect.Equal(t, "it proves after the loss of a kept file", proves("cp2"), true)

	old := cmdline.Now().Add(-proofLifetime)
	expect.NoError(t, os.Chtimes("record", old, old))
	expect.Equal(t, "it proves after an hour", proves("cp2"), true)

	passes = false
	expect.Equal(t, "init without --hosts proves again", proves(), true)
	expect.Equal(t, "init --hosts proves after that has failed", proves("cp2"), true)
}
