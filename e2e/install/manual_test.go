//go:build linux

package install

import (
	"fmt"
	"os"

	"github.com/etcdha/etcdha/internal/testing/manual"
)

// checkManual checks the man page, and the manual in a directory of the host.
func (h *host) checkManual(dir string) {
	h.t.Helper()
	h.must("cd " + dir + `; ls deploy/prometheus/etcdha.rules.yaml deploy/helm/etcdha/{Chart.yaml,templates/daemon.yaml}
! find . -name '*.go' -o ! -perm -o=r | grep .`)
	h.must("man etcdha", `^ +etcdha snapshot save$`, `^ +--endpoints URL`)
	if warnings := h.must("MANWIDTH=120 man --warnings etcdha >/dev/null"); warnings != "" {
		h.t.Errorf("man warns:\n%s", warnings)
	}

	installed := os.DirFS(fmt.Sprintf("/proc/%d/root%s", h.pid, dir))
	for _, page := range manual.Pages(h.t) {
		if err := manual.CheckLinks(installed, page); err != nil {
			h.t.Error(err)
		}
	}
}

// checkShells checks that bash, zsh and fish complete a line. zsh gets its directory, which differs between distributions.
func (h *host) checkShells(zsh string) {
	h.t.Helper()
	const compinit = "autoload -U compinit; compinit -D"
	h.completes("zsh -f", "fpath+="+zsh+"; "+compinit)
	h.completes("zsh -f", compinit+"; source <(etcdha completion zsh)")
	h.completes("bash --norc", "source /usr/share/bash-completion/bash_completion")
	h.must(`XDG_DATA_DIRS=/usr/local/share:/usr/share fish -c 'complete -C "etcdha snaps"; complete -C "etcdha snapshot save --endp"'`,
		`^snapshot\s`, `^--endpoints\s`)
}

// completes types the beginnings of a command, a subcommand, a flag and a file into a terminal, each with one Tab.
func (h *host) completes(shell, setup string) {
	h.t.Helper()
	h.must(fmt.Sprintf(`printf '%%s\netcdha snaps\tsa\t--cace\t/etc/hostn\t\001echo completed: `+
		`\nexit\n' '%s' | SHELL=/bin/sh TERM=dumb script -qc '%s' /dev/null`, setup, shell),
		`^\r?completed: etcdha snapshot save --cacert /etc/hostname\r$`)
}
