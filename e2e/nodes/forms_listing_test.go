//go:build linux

package nodes

import (
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// A listing has the files and directories of a host, by path.
type listing map[string]listed

type listed struct {
	Mode    fs.FileMode
	Owners  string
	Version string // the size and the time of a file; "" for a directory
}

var (
	// enteredDirs are the directories of the machine that a listing enters. A node also sees the others, which can have millions of files.
	enteredDirs = []string{"/etc", "/opt", "/root", "/srv", "/usr", "/usr/bin", "/usr/lib", "/usr/lib/systemd", "/usr/local",
		"/usr/local/bin", "/var"}

	// busyPaths change while a host runs.
	busyPaths = []string{"/share", "/var/lib/containerd", "/var/lib/kubelet", "/var/lib/systemd", "/var/log/containers",
		"/var/log/journal", "/var/log/pods", "/var/tmp"}
)

// accountFiles matches the files that useradd writes.
const accountFiles = `^/etc/(passwd|group|g?shadow|\.pwd\.lock)-?$`

// namedInWords has the files for which a phrase of the plan stands.
var namedInWords = map[string]*regexp.Regexp{
	"create the user":             regexp.MustCompile(accountFiles),
	"/var/lib/etcdha-*":           regexp.MustCompile(`^/var/lib/etcdha-(members\.json|new-member|unit)$`),
	"with its own user":           regexp.MustCompile(accountFiles),
	"start etcd at each boot":     regexp.MustCompile(`^/etc/systemd/system/(multi-user\.target\.wants/.*etcd.*|etcd\d)\.service$`),
	"set up the etcdha service":   regexp.MustCompile(`/etcdha(\.service|/|$)`),
	"the store /var/backups/etcd": regexp.MustCompile(`^/var/backups/etcd/`),
}

func (n *node) listFiles() listing {
	n.t.Helper()
	skipped := slices.Clone(busyPaths)
	for _, pattern := range []string{"/*", "/opt/*", "/usr/*", "/usr/lib/*", "/usr/local/*"} {
		found, _ := filepath.Glob(pattern) // the pattern is valid
		skipped = append(skipped, slices.DeleteFunc(found, func(name string) bool { return slices.Contains(enteredDirs, name) })...)
	}

	const find = `find / -ignore_readdir_race -printf '%p\t%m\t%U:%G\t' \( -type d -printf '\n' -o -printf '%s %T@\n' \) -type d `
	out, err := n.host.Output(n.t.Context(), find+`\( -path '`+strings.Join(skipped, "' -o -path '")+`' \) -prune`)
	expect.NoError(n.t, err)

	all := make(listing)
	for line := range strings.Lines(out) {
		fields := append(strings.Split(strings.TrimSpace(line), "\t"), "")
		mode, err := strconv.ParseUint(fields[1], 8, 32)
		expect.NoError(n.t, err)
		all[fields[0]] = listed{Mode: fs.FileMode(mode), Owners: fields[2], Version: fields[3]}
	}
	return all
}

// hasChangedAsPlanned checks that the files of a new host differ only in what the printed plan names, and in the data of etcd.
// No mode may be wider than before, and each replaced file has to be set aside.
func (n *node) hasChangedAsPlanned(before listing, printed string) {
	n.t.Helper()
	plan := strings.Join(regexp.MustCompile(`(?m)^  on `+n.name+` .*`).FindAllString(printed, -1), "\n")
	named := regexp.MustCompile(`/[^\s,]+`).FindAllString(plan, -1)
	after, isData := n.listFiles(), n.dataPattern().MatchString

	both := maps.Clone(before)
	maps.Copy(both, after)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		old, existed := before[name]
		now := after[name]
		isNewParent := !existed && slices.ContainsFunc(named, func(file string) bool { return strings.HasPrefix(file, name+"/") })

		switch {
		case old == now, isData(name), isNewParent:
		case existed && now.Mode&^old.Mode != 0:
			n.t.Errorf("%s: the mode of %s was widened from %v to %v", n.name, name, old.Mode, now.Mode)
		case isNamedInWords(plan, name):
		case !slices.Contains(named, strings.TrimSuffix(name, ".before-etcdha")):
			n.t.Errorf("%s: the plan does not name %s, which has changed from %+v to %+v", n.name, name, old, now)
		case existed && old.Version != now.Version && after[name+".before-etcdha"] != old:
			n.t.Errorf("%s: %s was replaced, but not set aside", n.name, name)
		}
	}
}

func isNamedInWords(plan, name string) bool {
	for phrase, files := range namedInWords {
		if strings.Contains(plan, phrase) && files.MatchString(name) {
			return true
		}
	}
	return false
}

// dataPattern matches the directories that etcd itself makes for its data and its WAL, their files, and their renamed predecessors.
func (n *node) dataPattern() *regexp.Regexp {
	n.t.Helper()
	record := n.must("start-record")

	var dirs []string
	for _, found := range regexp.MustCompile(`"(?:member|wal)-dir":"([^"]+)"`).FindAllStringSubmatch(record, -1) {
		dirs = append(dirs, regexp.QuoteMeta(filepath.Join("/", found[1]))) // it may be relative to the working directory
	}
	if len(dirs) == 0 {
		n.t.Fatalf("%s: etcd has not logged its directories: %s", n.name, record)
	}
	return regexp.MustCompile(`(` + strings.Join(dirs, "|") + `)($|[/.])`)
}
