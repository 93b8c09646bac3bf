package jobs

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/status/jobname"
)

// flagOfOurs matches flags of other commands, which a daemon does not have. It does not match a flag with a
// value, which belongs to a command in a hint, nor etcd's --trusted-ca-file.
var flagOfOurs = regexp.MustCompile(`--(endpoints|cacert|cert|key|user|password|command-timeout|identity|spool-dir|cluster)([^-=a-z]|$)`)

// says checks that an error and its hint contain the words, and name no flag.
func says(t *testing.T, what string, err error, words ...string) {
	t.Helper()
	if err == nil {
		t.Errorf("%s: no error", what)
		return
	}
	text := err.Error() + " (" + fail.Hint(err).Text + ")"
	if flag := flagOfOurs.FindString(text); flag != "" {
		t.Errorf("%s: the daemon has no flag %s: %s", what, flag, text)
	}
	for _, word := range words {
		if !strings.Contains(text, word) {
			t.Errorf("%s: %s is missing: %s", what, word, text)
		}
	}
}

// Errors for a wrong configuration, from a real cluster and real stores, name no flags, because the daemon
// has a file instead.
func TestErrorsNameNoFlags(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "local")
	w.mustDo(jobname.Snapshot, w.slot())
	right := w.config

	w.config.CACert = filepath.Join(t.TempDir(), "gone.crt")
	_, err := w.do(jobname.Snapshot, w.slot())
	says(t, "a CA that is gone", err, "read CA: stat "+w.config.CACert)
	if !errors.Is(err, fail.ErrUsage) || !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%v has the wrong kind", err)
	}
	says(t, "endpoints", w.worker().AskEndpoints(t.Context()), "read CA: stat ")

	w.config.CACert = newWorld(t, 1).config.CACert
	_, err = w.do(jobname.Defrag, w.slot())
	says(t, "another CA", err, "signed by a CA that is not trusted here", "specify the CA that signed etcd's server certificates")
	c := w.worker().Observe(t.Context())
	says(t, "the observation", fail.WithHint(errors.New(c.Err), "%s", c.Hint), "specify the CA that signed etcd's server certificates")
	w.config.Local = w.cluster.Members[0].ClientURL
	worker := w.worker()
	_, err = worker.Local(t.Context())
	says(t, "the local member", err, "specify the CA that signed etcd's server certificates")
	_, err = worker.SaveEmergency(t.Context())
	says(t, "an emergency backup", err, "specify the CA that signed etcd's server certificates")

	w.config = right
	key, err := age.GenerateX25519Identity()
	w.must(err)
	w.config.Encryption.Recipients = []string{key.Recipient().String()}
	w.mustDo(jobname.Snapshot, w.slot())
	_, err = w.do(jobname.Rehearse, w.slot())
	says(t, "no identity", err, "give an identity (private key) whose public key has one of these fingerprints: SHA256:")

	w.config.Stores[0].URL = t.TempDir()
	_, err = w.do(jobname.Rehearse, w.slot())
	says(t, "no backup", err, "check the cluster name")
}
