package host

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/filesearch"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// HasContent reports whether a file contains more than white space. It returns true for a file that exists but cannot be read.
func HasContent(name string) bool {
	text, err := textfile.Read(name)
	return len(bytes.TrimSpace(text)) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist)
}

// WriteFile writes a file atomically. An existing file keeps its owner, mode and attributes.
func WriteFile(name, text string) error {
	err := atomicfile.ReplaceFile(name, []byte(text))
	if errors.Is(err, fs.ErrNotExist) {
		err = createFile(name, text)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

func createFile(name, text string) error {
	if dir := filepath.Dir(name); strings.HasSuffix(dir, ".service.d") {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}
	return atomicfile.WriteFile(name, []byte(text), atomicfile.Options{NoClobber: true})
}

// KeptFiles expands the list of files to back up, like [kubeadm.Resolve]. It also replaces the name of an installer,
// such as k3s, with that installer's files on this host.
func KeptFiles(list []string) (names, omitted []string, err error) {
	for _, name := range list {
		if name == installer.NoPreset {
			continue
		}
		if !installer.IsWord(name) {
			names = append(names, name)
			continue
		}

		i := etcdflags.OfHost("/").Installer
		if i == nil || i.Word() != name {
			err = fail.WithHint(fmt.Errorf("this host does not run %s", name),
				"replace %s with the paths of the files to back up; if you meant a file in the current directory, pass ./%[1]s", name)
			continue
		}

		found, skipped := filesearch.OfInstaller("/", i)
		names = append(names, found...)
		omitted = append(omitted, skipped...)
	}

	names, skipped, unresolved := kubeadm.Resolve(names)
	return names, append(omitted, skipped...), cmp.Or(err, unresolved)
}

// MissingFiles checks a list of files to back up. An entry of the list can stand for several files; see [KeptFiles].
// MissingFiles returns each entry for which at least one file cannot be read on this host.
func MissingFiles(list []string) []string {
	isUnreadable := func(name string) bool { return unix.Faccessat(unix.AT_FDCWD, name, unix.R_OK, unix.AT_EACCESS) != nil }
	return slices.DeleteFunc(slices.Clone(list), func(entry string) bool {
		names, _, err := KeptFiles([]string{entry})
		return err == nil && !slices.ContainsFunc(names, isUnreadable)
	})
}

// KeysOfCA returns the private key files next to a CA certificate. It knows the naming conventions of kubeadm and cfssl.
func KeysOfCA(certFile string) []string {
	stem := strings.TrimSuffix(certFile, filepath.Ext(certFile))
	return slices.DeleteFunc([]string{stem + ".key", stem + "-key.pem"}, func(name string) bool { return !HasContent(name) })
}

// EssentialFiles returns the irreplaceable files among those that a kube-apiserver's flags refer to. f is the systemd unit
// that holds the flags. The result also includes the private key of the CA in --client-ca-file. It omits the private keys of
// other CAs, because those keys often exist on only one node.
func EssentialFiles(f *etcdservers.File) (all []string) {
	unit := installer.Server{Args: f.Args}
	for _, name := range unit.Values(append([]string{"etcd-cafile"}, filesearch.EssentialFlags...)...) {
		if filepath.IsAbs(name) && HasContent(name) {
			all = append(all, name)
		}
	}

	for _, name := range unit.Values("client-ca-file") {
		all = append(all, KeysOfCA(name)...)
	}

	slices.Sort(all)
	return slices.Compact(all)
}
