package jobs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/status/jobname"
)

// A backup has a runbook that opens the store as the daemon does.
func TestRunbookOfABackup(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	w.mustDo(jobname.Snapshot, w.slot())
	book, err := w.openStore("local").Runbook(t.Context())
	w.must(err)
	for _, want := range []string{"export ETCDHA_STORE=" + w.config.Stores[0].URL + "\n", "BACKUP=" + w.ids("local")[0] + " &&\n"} {
		if !strings.Contains(string(book), want) {
			t.Errorf("%q is missing in the runbook:\n%s", want, book)
		}
	}
}

// A backup that is taken by the runbook opens with the same keys as the backups of the daemon.
func TestRunbookKeepsAllRecipients(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	var keys [3]string
	for i := range keys {
		key, err := age.GenerateX25519Identity()
		w.must(err)
		keys[i] = key.Recipient().String()
	}
	file := filepath.Join(t.TempDir(), "recipients")
	w.must(os.WriteFile(file, []byte(keys[2]+"\n"), 0o600))
	w.config.Encryption = config.Encryption{Recipients: keys[:2], RecipientsFiles: []string{file}}

	w.mustDo(jobname.Snapshot, w.slot())
	book, err := w.openStore("local").Runbook(t.Context())
	w.must(err)
	want := `etcdha recover --at "$AT" --encrypt-to=` + keys[0] + " --encrypt-to=" + keys[1] + " --recipients-file=" + file + "\n"
	if !strings.Contains(string(book), want) {
		t.Errorf("%q is missing in the runbook:\n%s", want, book)
	}
}
