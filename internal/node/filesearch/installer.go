package filesearch

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/installer"
)

// OfSystem lists operating system files that settings often refer to. Each host has its own version of these files.
var OfSystem = []string{
	"/etc/hosts", "/etc/localtime", "/etc/resolv.conf", "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
}

// OfInstaller returns the files that an installer and its kube-apiserver need on a new host.
//
// If the settings refer to an unreadable file, OfInstaller lists that file in omitted instead of failing. A failure would
// keep all other files out of the backup, including the installer's token and the CAs. If an omitted file holds a
// required key, a rehearsal reports the problem.
func OfInstaller(root string, i *installer.Installer) (files, omitted []string) {
	return ofInstaller(root, i, &userPolicy{ownerOf: ownerOf})
}

func ofInstaller(root string, i *installer.Installer, u *userPolicy) (files, omitted []string) {
	apiServer := installer.Server{Args: i.Server.APIServerFlags()}
	skipped := slices.Concat(i.Server.Configs, apiServer.Values(LogFlags...), []string{i.CACert, i.Cert, i.Key, i.Kubeconfig}, OfSystem)
	s := New(root, func(name string) bool { return slices.Contains(skipped, name) })
	s.users = u

	essential := essentialOf(i)
	for _, name := range slices.Concat(essential, i.KeepIfPresent) {
		s.Add(name, name, s.hostView)
	}
	for _, value := range i.SharedSettings() {
		s.Read(value, "", s.hostView)
	}

	files = s.required(i)
	for _, name := range slices.Concat(i.Server.Configs, essential, s.Found) {
		if !slices.Contains(files, name) && s.checkReadable(name) {
			files = append(files, name)
		}
	}

	if err := i.Server.Unknown; err != nil {
		s.Omit("files referenced by the configuration of "+i.Name, err.Error())
	}
	return files, s.Omitted
}

// required returns the files that a complete backup must contain. The key of etcd's CA is required only if this host has the key.
func (s *Search) required(i *installer.Installer) (files []string) {
	for _, name := range i.Keep {
		_, err := os.Lstat(filepath.Join(s.root, name))
		if name == i.CAKey && errors.Is(err, fs.ErrNotExist) {
			s.Omit(name, "missing here")
			continue
		}
		files = append(files, name)
	}
	return files
}

// essentialOf returns the files named by the [EssentialFlags] of the installer's kube-apiserver.
func essentialOf(i *installer.Installer) []string {
	apiServer := installer.Server{Args: i.Server.APIServerFlags()}
	var essential []string
	for _, name := range apiServer.Values(EssentialFlags...) {
		if path.IsAbs(name) {
			essential = append(essential, path.Clean(name))
		} else if name != "" {
			essential = append(essential, path.Join(i.WorkDir, name))
		}
	}
	return essential
}

// hostView is the [View] of a process that runs directly on the host. It accepts a path only if the top-level directory
// exists. Otherwise, a URL or a base64 key that looks like a path would be reported as a missing file.
func (s *Search) hostView(name string) string {
	first, _, _ := strings.Cut(strings.TrimPrefix(name, "/"), "/")
	if _, err := os.Lstat(filepath.Join(s.root, first)); err != nil || first == "" || !path.IsAbs(name) {
		return ""
	}
	return name
}

// checkReadable reports whether a file can be backed up. If not, it records the reason with [Search.Omit].
func (s *Search) checkReadable(name string) bool {
	file := filepath.Join(s.root, name)
	info, err := os.Stat(file)
	if err != nil || !info.Mode().IsRegular() {
		s.Omit(name, "missing here")
		return false
	}

	if why := s.users.refusal(file, info); why != "" {
		s.Omit(name, why)
		return false
	}
	if s.users.canWrite(info) && info.Size() > userLimit {
		s.Omit(name, "too large")
		return false
	}

	f, err := os.Open(file)
	if err != nil {
		s.Omit(name, "cannot be read")
		return false
	}
	return f.Close() == nil
}
