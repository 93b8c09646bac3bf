// Package etcdservers finds a kube-apiserver's list of etcd servers in a configuration file, and changes only the bytes
// of that list.
//
// [File.With] returns the complete new content. It preserves comments, order, quotes, indentation and line endings. It
// also parses the new content and verifies that only the list has changed. If a file cannot be changed this safely, the
// error is a [*Refusal], which explains how to change the list instead.
//
// The package never writes a file.
package etcdservers

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// Form is the format of a file that holds the server list.
type Form string

// The supported file formats. A systemd drop-in is a SystemdUnit.
const (
	StaticPod       Form = "static-pod"       // a static pod manifest in YAML or JSON
	SystemdUnit     Form = "systemd-unit"     // see systemd.service(5)
	EnvironmentFile Form = "environment-file" // see EnvironmentFile= in systemd.exec(5)
	KubeadmConfig   Form = "kubeadm-config"   // kubeadm's ClusterConfiguration, alone or in its ConfigMap
)

// Names of the settings that hold the server list.
const (
	// FlagName is the kube-apiserver flag that lists the etcd servers as comma-separated URLs.
	FlagName = "--etcd-servers"

	// ExternalEndpoints is the field of kubeadm's ClusterConfiguration that lists the etcd servers.
	ExternalEndpoints = "etcd.external.endpoints"
)

// File is a parsed configuration file that holds the server list.
type File struct {
	// Path is the absolute path of the file that holds the server list. For a systemd unit, this file may be a drop-in
	// or an environment file.
	Path string

	Form    Form   // format of the file at Path
	Flag    string // FlagName or ExternalEndpoints
	Where   string // human-readable location, such as "line 17, container kube-apiserver"
	Servers []string

	// Args is kube-apiserver's command line, starting with the program name and with variables expanded. Args is empty
	// for a KubeadmConfig, and for an environment file that was read without its unit.
	Args []string

	// Unit is the systemd unit to restart, such as "kube-apiserver.service". It is empty if no unit is known.
	Unit string

	// Restart is the shell command that restarts kube-apiserver so that it reads the file again. It is empty if kubelet
	// handles the restart or if no command is known.
	Restart advice.Command

	// Log is the path of kube-apiserver's log, or a command that shows the log. It is empty if unknown.
	Log advice.Command

	mounts     []mount
	variables  map[string]string // variables set by the unit or environment file
	candidates []candidate       // the files that may contain the server list

	// replacements returns the possible text edits that change the list to the given servers.
	replacements func(servers []string) []replacement

	// decode parses the configuration again, using the given content for one of its files.
	decode func(changed source) (*File, error)

	candidate     // the file at Path
	offset    int // byte offset of the text to replace; -1 if the list could not be located
}

// mount maps a path in a container to a path on the host.
type mount struct{ container, host string }

// Refusal is an error that explains why a file cannot be changed safely. It matches [fail.ErrUnsafe].
type Refusal struct {
	Path   string
	Line   int    // 0 if the refusal concerns the whole file
	Reason string // for example, "is a shell script"

	// Instead is a hint that describes another way to change the server list.
	Instead advice.Hint

	stacked bool // etcd is stacked, so there is no list to change
}

func (r *Refusal) Error() string {
	if r.Line > 0 {
		return fmt.Sprintf("%s:%d: %s", r.Path, r.Line, r.Reason)
	}
	return fmt.Sprintf("%s: %s", r.Path, r.Reason)
}

// Is reports whether the refusal matches target. Every refusal matches [fail.ErrUnsafe]. The refusal of a kubeadm
// configuration with a stacked etcd also matches [ErrNotFound].
func (r *Refusal) Is(target error) bool {
	return target == fail.ErrUnsafe || r.stacked && target == ErrNotFound
}

// ErrNotFound means that a file is valid but has no server list.
var ErrNotFound = errors.New("no --etcd-servers found")

// Data returns the content that was read.
func (f *File) Data() []byte { return []byte(f.data) }

// Holding returns the File that would result if the file held the given content, such as an older version of it.
func (f *File) Holding(content []byte) (*File, error) {
	older, err := f.decode(source{f.Path, string(content)})
	if err != nil {
		return nil, err
	}

	older.locate(f.decode)
	return older, nil
}

// With returns the file's content with the list replaced by servers. It applies the change even if only the order of
// the servers differs. The error is a [*Refusal] if anything but the list would change.
func (f *File) With(servers []string) ([]byte, error) {
	if err := CheckServers(servers); err != nil {
		return nil, err
	}

	var firstErr error
	for at, after := range editedVersions(f.data, f.replacements(servers)) {
		if at != f.offset {
			continue
		}

		err := f.check(after, servers)
		if err == nil {
			return []byte(after), nil
		}
		firstErr = cmp.Or(firstErr, err)
	}

	firstErr = cmp.Or(firstErr, errors.New("it is built from several values, or contains escape sequences"))
	return nil, f.refuse(0, "the server list cannot be changed safely: "+firstErr.Error(), "edit the file by hand")
}

// check parses the edited content, and returns an error if anything but the server list has changed.
func (f *File) check(after string, servers []string) error {
	changed, err := f.decode(source{f.Path, after})
	if err != nil {
		return err
	}

	if !slices.Equal(changed.Servers, servers) {
		return fmt.Errorf("after the edit, the file would list %q instead of the requested servers", changed.Servers)
	}
	if !slices.Equal(withoutServers(changed.Args), withoutServers(f.Args)) {
		return errors.New("the edit would also change another part of the command line")
	}

	was, err := f.canonical(f.data)
	if err != nil {
		return err
	}
	is, err := f.canonical(after)
	if err != nil {
		return err
	}
	return checkOnlyListDiffers(was, is, f.Servers, servers)
}
