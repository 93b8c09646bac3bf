package runbook

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/membership"
)

// AddHosts records how the hosts run etcd, and how the runbook's commands connect to etcd.
//
// service is "static-pod" or "systemd". If it is "", AddHosts detects how this host runs etcd. dataDir is etcd's data
// directory, and is used only if this host runs no member. If it is "", the default directory is used.
//
// If config uses kubeadm's standard certificates, their paths are not recorded, because the commands find them automatically.
func (c *Cluster) AddHosts(service, dataDir string, config etcdclient.Config) {
	c.Certificate = config.Cert
	setup := c.ownSetup()
	c.addService(service, setup)
	c.addDirectories(setup, dataDir)

	var urls []string
	for _, m := range c.Members {
		urls = append(urls, m.ClientURLs...)
	}
	slices.Sort(urls)
	c.Connection = []string{"ETCDCTL_ENDPOINTS=" + strings.Join(slices.Compact(urls), ",")}

	if config.User != "" || !slices.Contains(etcdclient.KubeadmCertificates(kubeadm.PKI), config.Cert) {
		for _, file := range [][2]string{{"ETCDCTL_CACERT", config.CACert}, {"ETCDCTL_CERT", config.Cert}, {"ETCDCTL_KEY", config.Key}} {
			if file[1] != "" {
				c.Connection = append(c.Connection, file[0]+"="+file[1])
			}
		}
	}
	if config.User != "" {
		c.Connection = append(c.Connection, "ETCDCTL_USER="+config.User)
	}
}

// ownSetup returns the setup of the etcd on this host that holds the data of cluster c. A host can have several etcd
// instances. If none holds that data, ownSetup returns the instance that [etcdflags.OfHost] picks by default.
func (c *Cluster) ownSetup() *etcdflags.Setup {
	for _, s := range etcdflags.All("/") {
		if s.Owner().Cluster == c.ID {
			return s
		}
	}
	return etcdflags.OfHost("/")
}

func (c *Cluster) addService(named string, s *etcdflags.Setup) {
	pod := StaticPod()
	unit := Unit()
	own := s.Owner().Cluster
	mayBeThisCluster := own == 0 || own == c.ID
	usesInstaller := named == "" && s.IsManaged() && !s.UsesSQLite()

	switch {
	case usesInstaller && mayBeThisCluster:
		c.Installer = s.Installer
	case named == membership.RenderStaticPod, named == "" && s.Image != "":
		c.Etcd = pod
	case named == membership.RenderSystemd, s.Path != "":
		c.Etcd = unit
		c.Etcd.File = filepath.Join(filepath.Dir(unit.File), s.Name+".service")
	case c.Stacked, strings.HasPrefix(c.Certificate, kubeadm.PKI+"/"):
		c.Etcd = pod
		c.Assumed = append(c.Assumed,
			"that kubelet runs etcd as a static pod (if not, regenerate this runbook with --service=systemd)")
	default:
		c.Etcd = unit
		c.Assumed = append(c.Assumed, "that systemd runs etcd (if not, regenerate this runbook with --service=static-pod)")
	}

	if s.Name == etcdflags.Events {
		c.Etcd.Stop = []string{"etcdha host stop events"}
		c.Etcd.Start = []string{"etcdha host start events"}
	}
}

// addDirectories records the data and WAL directories of the member on this host. It takes them from the member's etcd
// flags, or else from its running process. If this host has no member, the data directory is fallbackDir or, if that is "",
// the default directory.
func (c *Cluster) addDirectories(s *etcdflags.Setup, fallbackDir string) {
	if s.Owner().Cluster == c.ID || c.Installer != nil {
		c.DataDir = s.DataDir()
		c.WALDir, _ = s.WALDir()
		if s.Value("data-dir") == "" && c.Installer == nil {
			c.Assumed = append(c.Assumed, "the data directories of the other hosts (without --data-dir, each has the name of its member)")
		}
		return
	}

	for _, files := range datadir.Running() {
		dir, isMember := strings.CutSuffix(onHost(files.DB), "/member/snap/db")
		if owner, err := files.Owner(); err != nil || owner.Cluster != c.ID || !isMember {
			continue
		}

		c.DataDir = dir
		if wal := onHost(files.WAL); wal != dir+"/member/wal" {
			c.WALDir = wal
		}
		return
	}

	c.DataDir = cmp.Or(fallbackDir, datadir.Default)
	if fallbackDir == "" {
		c.Assumed = append(c.Assumed, "the data directories")
	}
}

// onHost converts /proc/PID/root/PATH to /PATH. It returns "" if the two are not the same file, which can happen if the
// process runs in a container.
func onHost(file string) string {
	_, inside, _ := strings.Cut(file, "/root/")
	theirs, _ := os.Stat(file)
	if ours, _ := os.Stat("/" + inside); !os.SameFile(theirs, ours) {
		return ""
	}
	return "/" + inside
}
