// Package etcdservers finds the list of etcd servers of a kube-apiserver in the file that
// holds it, and changes only the bytes of that list.
//
// What always holds: [File.With] returns the complete new content. Comments, order, quotes,
// indentation and line endings stay. Before it is returned, it is read again, and compared
// with the old content: only the list may differ. A file that cannot be changed that safely is a [*Refusal], which says how to change the list instead.
//
// The package never writes a file.
package etcdservers

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
)

// Form is the kind of a file that holds the list.
type Form string

// The forms. A drop-in of a unit has the form of a unit.
const (
	StaticPod       Form = "static-pod"       // a manifest of kubelet, YAML or JSON
	SystemdUnit     Form = "systemd-unit"     // systemd.service(5)
	EnvironmentFile Form = "environment-file" // systemd.exec(5), EnvironmentFile=
	KubeadmConfig   Form = "kubeadm-config"   // kubeadm's ClusterConfiguration, alone or in its ConfigMap
)

// Names of the list in its file.
const (
	// FlagName is the flag of kube-apiserver. It takes URLs with commas between.
	FlagName = "--etcd-servers"
	// ExternalEndpoints is the field of kubeadm's ClusterConfiguration.
	ExternalEndpoints = "etcd.external.endpoints"
)

// File is a file that holds the list.
type File struct {
	// Path is the absolute path of the file that holds the list. If a unit was read, it may be
	// one of the unit's drop-ins or environment files.
	Path    string
	Form    Form   // of that file
	Flag    string // FlagName or ExternalEndpoints
	Where   string // for people: "line 17, container kube-apiserver"
	Servers []string
	// Args is the command line of the kube-apiserver process, starting with its name.
	// Variables are replaced. It is empty for a KubeadmConfig, and for an environment file
	// that was read without its unit.
	Args []string
	// Unit is the systemd unit to restart, such as "kube-apiserver.service"; "" if there is
	// none, or if it is not known.
	Unit string
	// Restart is the shell command that makes kube-apiserver read the file; "" where
	// kubelet does that, and if no command is known.
	Restart string
	// Log is the command or the path that shows the log of kube-apiserver; "" if unknown.
	Log string

	mounts    []mount
	variables map[string]string // the environment of a unit, or an environment file
	holders   []holder          // the files that may contain the list
	passages  func(servers []string) []passage
	decode    func(changed source) (*File, error) // reads again, with another content of one file

	holder     // the file at Path
	at     int // where the passage begins in it; -1 if no place was found
}

// mount is a directory of the host in the container.
type mount struct{ container, host string }

// Refusal is why a file cannot be changed safely. It is [fail.ErrUnsafe].
type Refusal struct {
	Path   string
	Line   int    // 0 if it is not about one line
	Reason string // "is a shell script"
	// Instead says how to change the list in this case.
	Instead string

	stacked bool // etcd is stacked, so there is no list to change
}

func (r *Refusal) Error() string {
	if r.Line > 0 {
		return fmt.Sprintf("%s:%d: %s", r.Path, r.Line, r.Reason)
	}
	return fmt.Sprintf("%s: %s", r.Path, r.Reason)
}

// Is makes every refusal a [fail.ErrUnsafe]. The refusal of a kubeadm configuration with a
// stacked etcd is an [ErrNotFound] too.
func (r *Refusal) Is(target error) bool {
	return target == fail.ErrUnsafe || r.stacked && target == ErrNotFound
}

// ErrNotFound means that a file is valid and has no list.
var ErrNotFound = errors.New("no --etcd-servers found")

// Data returns the content that was read.
func (f *File) Data() []byte { return []byte(f.data) }

// Holding returns the file as if it had this content, for example that of an older copy.
func (f *File) Holding(content []byte) (*File, error) {
	older, err := f.decode(source{f.Path, string(content)})
	if err != nil {
		return nil, err
	}
	older.locate(f.decode)
	return older, nil
}

// With returns the content of the file with another list, even if only the order differs.
// The error is a [*Refusal] if anything but the list would change.
func (f *File) With(servers []string) ([]byte, error) {
	if err := CheckServers(servers); err != nil {
		return nil, err
	}
	var why error
	for at, after := range replaced(f.data, f.passages(servers)) {
		if at != f.at {
			continue
		}
		err := f.check(after, servers)
		if err == nil {
			return []byte(after), nil
		}
		why = cmp.Or(why, err)
	}
	why = cmp.Or(why, errors.New("it is built from several values, or contains escape sequences"))
	return nil, f.refuse(0, "the server list cannot be changed safely: "+why.Error(), "edit the file by hand")
}

// check reads the changed content, and returns an error if anything but the list differs.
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
	return onlyList(was, is, f.Servers, servers)
}
