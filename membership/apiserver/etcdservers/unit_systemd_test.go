package etcdservers

import (
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/etcdha/etcdha/internal/node/systemdunit"
)

// systemd accepts every unit of the corpus, before and after a change, and parses the same words.
func TestSystemdAcceptsTheUnits(t *testing.T) {
	s := findSystemd(t)
	for _, h := range hosts(t, "unit") {
		f, err := Read(h.files, h.read[0])
		if err != nil {
			t.Fatal(err)
		}
		if !within(h.read[0], "/etc") && !within(h.read[0], "/usr") || h.name == "alone" {
			continue // systemd does not look for it there
		}
		t.Run(h.name, func(t *testing.T) {
			after, err := f.With([]string{"https://10.99.0.1:2379", "https://[2001:db8::99]:2379"})
			if err != nil {
				t.Fatal(err)
			}
			for when, now := range map[string]host{"before": h, "after": h.with(f.Path, after)} {
				l := s.load(t, now.files, f.Unit)
				if l.err != nil {
					t.Errorf("%s: %v\n%s", when, l.err, l.complaints)
				}
				if diff := cmp.Diff(l.commands, wordsOf(t, now), cmpopts.EquateEmpty()); diff != "" {
					t.Errorf("%s: commands (-want +got):\n%s", when, diff)
				}
			}
		})
	}
}

// wordsOf returns the commands of a unit in systemd's format, with this host's name for %H.
func wordsOf(t *testing.T, h host) []string {
	t.Helper()
	service, err := systemdunit.Host{FS: h.files}.ServiceOf(h.read[0])
	if err != nil {
		t.Fatal(err)
	}
	commands, err := service.Commands()
	if err != nil {
		t.Fatal(err)
	}
	hostname, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}

	var all []string
	for _, c := range commands {
		all = append(all, strings.ReplaceAll(quote(c.Words), "%H", hostname))
	}
	return all
}
