package runbook

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/etcdversion"
	"github.com/etcdha/etcdha/internal/shell"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/storage/kinds"
)

// Write writes the runbook as Markdown.
func (c *Cluster) Write(to io.Writer) error {
	w := new(strings.Builder)
	fmt.Fprintf(w, "# Recovery of the cluster %s\n\n", escape(c.Name))
	fmt.Fprintf(w, "Written on %s by etcdha %s. Regenerate this runbook when members, addresses or stores change.\n\n",
		c.Written.UTC().Format("2006-01-02 15:04 MST"), escape(c.Version))
	c.writeFacts(w)

	disasters := c.Disasters()
	if c.Installer == nil {
		fmt.Fprint(w, "\nIf members, the quorum or all data are lost, first run `etcdha recover` as root on a host of the cluster. "+
			"It shows its plan and asks for confirmation. The steps below do the same without ssh between the hosts.\n")
	}
	fmt.Fprint(w, "\nExport the [settings](#settings) first. Paste one block at a time. **A block stops at a command that fails**: "+
		"fix the error, and continue from that command. Use the first case that applies:\n\n")
	for _, d := range disasters {
		fmt.Fprintf(w, "- [%s](#%s)\n", d.Title, anchor(d.Title))
	}

	c.writeSettings(w)

	for _, d := range disasters {
		fmt.Fprintf(w, "\n## %s\n\n%s\n", d.Title, d.When)
		for _, s := range d.Steps {
			c.writeStep(w, s)
		}
	}

	_, err := io.WriteString(to, w.String())
	return err
}

func (c *Cluster) writeFacts(w io.Writer) {
	fmt.Fprint(w, "| member | peer URL | client URL |\n|---|---|---|\n")
	for _, m := range c.Members {
		fmt.Fprintf(w, "| %s | %s | %s |\n", escape(m.Name), escape(strings.Join(m.PeerURLs, ", ")), escape(strings.Join(m.ClientURLs, ", ")))
	}

	fmt.Fprintf(w, "\n- cluster id: %x\n- data directories: %s\n", c.ID, escape(c.DataDir))
	if c.WALDir != "" {
		fmt.Fprintf(w, "- WAL directories: %s\n", escape(c.WALDir))
	}
	if len(c.Assumed) > 0 {
		fmt.Fprintf(w, "- **assumed, because etcdha could not check it**: %s\n", strings.Join(c.Assumed, ", and "))
	}
	if c.Certificate != "" {
		fmt.Fprintf(w, "- client certificate: %s\n", escape(c.Certificate))
	}
	if len(c.APIServers) > 0 {
		fmt.Fprintf(w, "- kube-apiservers: %s\n", escape(strings.Join(c.APIServers, ", ")))
	}

	b := c.Backup
	if b == nil {
		fmt.Fprint(w, "- **no backup found**\n")
		return
	}

	fmt.Fprintf(w, "- newest backup: %s, revision %d\n", escape(b.ID), b.Revision)
	if limit := etcdversion.Limit(b.storage); limit != "" {
		fmt.Fprintf(w, "- %s\n", limit)
	}
	if b.Rehearsed == "" {
		fmt.Fprint(w, "- **no backup has ever been restored in a rehearsal**\n")
	} else {
		fmt.Fprintf(w, "- newest backup that was restored in a rehearsal: %s, on %s\n",
			escape(b.Rehearsed), b.RehearsedAt.UTC().Format(time.DateOnly))
	}
	if len(b.Recipients) > 0 {
		fmt.Fprintf(w, "- backups are encrypted; any one of these keys decrypts them: %s\n", escape(strings.Join(b.Recipients, ", ")))
	}
}

// writeSettings writes the variables that the commands need.
func (c *Cluster) writeSettings(w io.Writer) {
	fmt.Fprint(w, "\n## Settings\n\n")
	if slices.ContainsFunc(slices.Concat(c.Connection, c.Store), isPath) {
		fmt.Fprint(w, "The files and directories in these settings have to be on each host: copy or mount any that are missing.\n\n")
	}
	if len(c.valuesOf("IDENTITY")) > 0 {
		fmt.Fprint(w, "If the file named by `ETCDHA_IDENTITY` is missing on a host (for example, on a new host), "+
			"set the variable to the path of the recovery key file.\n\n")
	}
	if len(c.valuesOf("IDENTITY")) > 0 && len(c.valuesOf("VERIFY_KEY")) > 0 {
		fmt.Fprint(w, "If the keys for signatures are missing too, set `ETCDHA_VERIFY_KEY` to the same file, and unset `ETCDHA_SIGN_KEY`.\n\n")
	}

	fmt.Fprint(w, "On each host, as root:\n\n")
	for _, setting := range slices.Concat(c.Connection, c.Store) {
		name, value, _ := strings.Cut(setting, "=")
		fmt.Fprintf(w, "    export %s=%s\n", name, text.Quote(value))
	}

	if c.Backup != nil && len(c.Backup.Recipients) > 0 && len(c.valuesOf("IDENTITY")) == 0 {
		fmt.Fprint(w, "    export ETCDHA_IDENTITY=key.txt # a file with one of the keys above\n")
	}
	for _, kind := range kinds.All {
		isOfKind := func(url string) bool { return strings.HasPrefix(url, kind.Scheme+":") }
		if kind.Credentials.Usual != "" && slices.ContainsFunc(c.valuesOf("STORE"), isOfKind) {
			fmt.Fprintf(w, "    # and the credentials for %s, unless this host has them: %s\n", kind.Name, kind.Credentials.Usual)
		}
	}
	if len(c.valuesOf("STORE")) > 1 {
		fmt.Fprint(w,
			"    # if the stores have different credentials: copy the configuration to /etc/etcdha, with the secret files that it refers to\n")
	}
	if slices.ContainsFunc(c.Connection, func(s string) bool { return strings.HasPrefix(s, "ETCDCTL_USER=") }) {
		fmt.Fprint(w, "    # and the password of this user: ETCDHA_PASSWORD\n")
	}

	if c.Installer != nil { // an installer's commands need no per-member variables
		return
	}
	for _, m := range c.Members {
		fmt.Fprintf(w, "\nOn %s:\n\n    %s\n", escape(m.Name), c.Settings(m))
	}
}

// Settings returns the shell variable assignments that the commands need on a member's host.
func (c *Cluster) Settings(m membership.Listed) string {
	settings := "MEMBER=" + text.Quote(m.Name) + " PEER_URL=" + text.Quote(strings.Join(m.PeerURLs, ","))
	if c.hasSeveralPeerURLs() {
		settings += " ALONE=" + text.Quote(initialCluster(m))
	}
	return settings
}

// isPath reports whether the value of a setting is a file or a directory.
func isPath(setting string) bool {
	_, value, _ := strings.Cut(setting, "=")
	return strings.HasPrefix(value, "/") || strings.HasPrefix(value, "file:")
}

func (c *Cluster) writeStep(w io.Writer, s Step) {
	names := ""
	switch s.On {
	case EveryAPIServer, OneAPIServer, ServingAPIServers:
		if len(c.APIServers) == 0 && s.On != OneAPIServer {
			return
		}
		if s.On != ServingAPIServers && len(c.APIServers) > 0 {
			// The list may be incomplete, because a stopped kube-apiserver is not detected.
			names = " (found when this runbook was written: " + escape(strings.Join(c.APIServers, ", ")) + ")"
		}
	}

	if s.Note != "" {
		fmt.Fprintf(w, "\n%s\n", s.Note)
	}
	fmt.Fprintf(w, "\nOn %s%s:\n\n%s", s.On, names, shell.Block(s.Commands...))
}

// escape escapes the characters that Markdown would interpret.
func escape(s string) string { return special.ReplaceAllString(text.Line(s), `\$0`) }

var special = regexp.MustCompile("[\\\\`*_\\[\\]<>|#&]")

// anchor returns the URL fragment that GitHub and GitLab generate for a heading.
func anchor(title string) string {
	return strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(title), ""), " ", "-")
}

var punctuation = regexp.MustCompile(`[^\p{L}\p{N}\- _]`)
