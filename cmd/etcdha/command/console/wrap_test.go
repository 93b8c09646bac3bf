package console

import (
	"bytes"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
)

func TestWrappedLinesHaveAHangingIndent(t *testing.T) {
	for _, want := range [][]string{
		{"The cluster has changed, and so has the plan of it", "for the members."},
		{"hint: start the member on the host that has lost", "      its disk"},
		{"  \x1b[32mok  \x1b[0m  digest    the stream has the SHA-256 that", "                  the member sent"},
		{"\x1b[33mwarning:\x1b[0m this store is nearly full, and has", "         12.5 MiB left"},
		{"  2. 成员成员成员成员成员成员成员成员成员成员 is", "     down"},
		{"  warn  backup-rehearsed  no backup was ever", "                          rehearsed"},
		{"hint: if its host is gone:", "      etcdha member replace m2 NEW --peer-urls=URL,", "      or wait"},
		{"On a control-plane node, etcdha connects as the", "apiserver does. Type yes: "},
	} {
		line := want[0]
		for _, next := range want[1:] {
			line += " " + strings.TrimLeft(next, " ")
		}
		if got := wrapLines(line, 50); got != strings.Join(want, "\n") {
			t.Errorf("got\n%s\nwant\n%s", got, strings.Join(want, "\n"))
		}
	}
}

func TestCommandsAreNeverBroken(t *testing.T) {
	for _, command := range []string{
		"etcdha member remove m2 --force-unsafe 'the disk, and the host: gone' --cluster in --yes",
		"etcdha apiserver rewire --topology external  # on cp-1; or, if it leaves, repeat this",
		"etcdha snapshot save --encrypt-to age1... --store /srv/a. --quiet",
		"ETCDHA_STORE=/srv etcdha snapshot list",
		"systemctl disable --now etcdha; rm -rf /etc/etcdha",
		"chown -R etcdha: /var/backups && etcdha init",
		"chattr -i /etc/kubernetes",
		"install /root/etcdha /usr/local/bin && /usr/local/bin/etcdha init",
		"(umask 077; env | grep -E '^(A|B)=' >>file)",
		"(umask 077; openssl pkey -in key.pem -out NEW)",
		`cd /d && find . -type f -exec sh -c 'etcdctl put "${1#.}" < "$1"' - {} \;`,
		"[ -e b ] || if [ -e a ]; then mv a b; else mkdir -p b; fi",
		"age-keygen -y FILE | tr -d '\\n' | openssl sha256 -binary | base64",
		"some program \\\n  --with flags &&\n  another program",
	} {
		for _, form := range []string{"@", "hint: if the host is gone: @", "run @, and wait", "  \x1b[33m@\x1b[0m"} {
			if got := wrapLines(strings.Replace(form, "@", command, 1), 1); !strings.Contains(got, command) {
				t.Errorf("%s\nis broken:\n%s", command, got)
			}
		}
	}
}

func FuzzWrapChangesOnlySpaces(f *testing.F) {
	f.Add("  \x1b[31mFAIL\x1b[0m  it's down: etcdha member remove 'm 2; \"wait\\ \n\n- \xff  ", uint8(12))
	f.Fuzz(func(t *testing.T, s string, width uint8) {
		if got := wrapLines(s, int(width)); !slices.Equal(strings.Fields(got), strings.Fields(s)) {
			t.Errorf("%q became %q", s, got)
		}
	})
}

func TestPlainLog(t *testing.T) {
	var out bytes.Buffer
	log := NewLog(NewScreen(&out), true, &slog.HandlerOptions{Level: slog.LevelInfo})
	log.Debug("hidden")
	log.Info("unpacking", "file", "a\nb", "hint", "", "error", nil)
	log.With("store", "s3").Warn("a backup is skipped", "error", errors.New("damaged"), "id", 7, "hint", "etcdha snapshot save")
	want := "unpacking (file: a\\nb)\nwarning: a backup is skipped (store: s3, id: 7): damaged\nhint: etcdha snapshot save\n"
	if out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
