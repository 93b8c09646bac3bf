package recovery

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore/runbook"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// The lines of the steps are those of the runbook.

func typed(commands ...string) string { return strings.Join(commands, "\n") }

func stopAPIServer(*Host) string { return typed(runbook.StopAPIServer...) }

// book returns the runbook of a cluster that has only the member of this host.
func (h *Host) book() *runbook.Cluster {
	c := &runbook.Cluster{DataDir: h.Etcd.DataDir, WALDir: h.Etcd.WALDir, Etcd: runbook.StaticPod(), Kubernetes: true}
	if h.Etcd.Service == membership.RenderSystemd {
		c.Etcd = runbook.Unit()
	}
	c.Members = []membership.Listed{{Name: h.Etcd.Name, PeerURLs: h.Etcd.PeerURLs}}
	return c
}

func stopEtcd(h *Host) string { return typed(h.book().Etcd.Stop...) }

func startEtcd(h *Host) string { return typed(h.book().Etcd.Start...) }

// join returns the lines with which a host gets the data of the cluster. Those of another one are set aside first, so that its etcd cannot start with them.
func (h *Host) join(s *State) string {
	var commands []string
	if h.Etcd.Data != nil && !h.Etcd.has(s) {
		c := h.book()
		commands = append(c.Etcd.Stop[:len(c.Etcd.Stop):len(c.Etcd.Stop)], c.SetAside()...)
	}
	if h.Etcd.Data == nil && h.Etcd.Service == membership.RenderStaticPod { // kubelet would create it for all to read
		commands = append(commands, "mkdir -p -m 700 "+text.Quote(h.Etcd.DataDir))
	}
	line := runbook.Join
	if h.Etcd.Service == "" { // nothing there says who the member is
		line += " " + text.Quote(h.Etcd.Name) + " --peer-urls=" + text.Quote(strings.Join(h.Etcd.PeerURLs, ","))
	}
	return typed(append(commands, line+" --endpoints="+text.Quote(strings.Join(clientURLs(s.Members), ",")))...)
}

func (v *View) restoreLines(s *source, h *Host) string {
	c := h.book()
	commands := []string{c.Settings(c.Members[0])}
	switch {
	case s.way == restores:
		commands = append(commands, c.RestoreBackup(v.moment())...)
	case s.kept: // what is in the place of the data now is older
		commands = append(commands, c.RestoreBackup(text.Quote(h.Etcd.DataDir+"/"+runbook.Aside))...)
	default:
		commands = append(commands, c.RestoreData()...)
	}
	return typed(commands...)
}

// startAPIServer returns the lines that start a kube-apiserver. It must not use servers of hosts that are gone: if such a host comes back, its etcd has
// the old data.
func (v *View) startAPIServer(s *source, h *Host) string {
	commands := runbook.StartAPIServer
	if wanted := v.servers(s, h); !slices.Equal(wanted, h.APIServer.Servers) {
		commands = slices.Concat([]string{runbook.Rewire(text.Quote(strings.Join(wanted, ",")))}, commands)
	}
	return typed(commands...)
}

// servers returns the etcd servers for a kube-apiserver: its present ones that belong to the cluster, or else all.
func (v *View) servers(s *source, h *Host) []string {
	if h.APIServer.Stacked {
		return h.APIServer.Servers
	}
	all := clientURLs(s.at.Members)
	for _, other := range v.Hosts {
		all = append(all, other.Etcd.ClientURLs...)
	}
	known := etcdclient.Hosts(all...)
	own := slices.DeleteFunc(slices.Clone(h.APIServer.Servers), func(server string) bool {
		return !slices.ContainsFunc(etcdclient.Hosts(server), func(host string) bool {
			return slices.Contains(known, host) || slices.ContainsFunc(v.Hosts, func(other *Host) bool { return other.Etcd.Service != "" && other.is(host) })
		})
	})
	if len(own) > 0 {
		return own
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// finish takes no backup if it would be the only one in the store that is not encrypted.
func (v *View) finish(h *Host) string {
	b, restored := h.Backup, text.Quote(h.Backup.ID)
	if revision, _ := v.end(); b.Opens && revision <= b.Log.Revision { // after a salvage, the log may be out of reach
		restored = v.moment()
	}
	check := "etcdha restore check " + restored
	if len(b.Keys) > 0 && !v.Encrypts {
		return check
	}
	return typed("etcdha snapshot save --cluster="+text.Quote(b.Name), check)
}

func clientURLs(members []dbfile.Member) (urls []string) {
	for _, m := range members {
		urls = append(urls, m.ClientURLs...)
	}
	return urls
}
