package installer

import (
	"testing"

	"github.com/dustin/go-humanize/english"
)

func TestInstallerNamesComeFromTheTable(t *testing.T) {
	old := Table
	t.Cleanup(func() { Table = old })
	Table = []Row{rke2, k3s, k0s, talos, kubespray}

	for want, names := range map[string][]string{
		"k3s, rke2, k0s or kubespray": Words(),
		"k0s, k3s or RKE2":            Restorers(),
		"k3s, RKE2, k0s or Talos":     Names(func(i *Installer) bool { return i.NeedsBump }),
		"Kubespray":                   Names(func(i *Installer) bool { return !i.RunsEtcd }),
		"":                            Names(func(*Installer) bool { return false }),
	} {
		if got := english.WordSeries(names, "or"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
