//go:build linux

package lab

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"runtime"
	"slices"
)

// imagePath is the PATH of every image.
const imagePath = "/usr/local/bin"

// FrugalGo is the environment of all services and containers. Dozens of them share few cores, where idle threads that look for work and
// frequent garbage collections only take time from the others.
var FrugalGo = []string{"GOMAXPROCS=1", "GOGC=300"}

// An image has one layer. The keys of the maps are paths in it.
type image struct {
	name       string
	entrypoint []string
	copies     map[string]string // the values are the files of the machine to copy
	scripts    map[string]string
	links      map[string]string
}

// add puts a program of the machine into the image's PATH, also under other names.
func (i image) add(program string, aliases ...string) {
	name := path.Base(program)
	i.copies[path.Join(imagePath, name)] = program
	for _, alias := range aliases {
		if alias != name {
			i.links[path.Join(imagePath, alias)] = name
		}
	}
}

// archive returns the image in the format of docker save.
func (i image) archive() ([]byte, error) {
	i.addLibraries() // ldd takes seconds, which a lab with cached images can save
	layer, err := i.layer()
	if err != nil {
		return nil, err
	}
	config, err := json.Marshal(map[string]any{
		"architecture": runtime.GOARCH,
		"os":           "linux",
		"config":       map[string]any{"Env": append([]string{"PATH=" + imagePath}, FrugalGo...), "Entrypoint": i.entrypoint},
		"rootfs":       map[string]any{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer))}},
	})
	if err != nil {
		return nil, err
	}
	manifest := fmt.Appendf(nil, `[{"Config": "config.json", "RepoTags": [%q], "Layers": ["layer.tar"]}]`, i.name)
	return tarOf(map[string][]byte{"manifest.json": manifest, "config.json": config, "layer.tar": layer})
}

func (i image) layer() ([]byte, error) {
	content := map[string][]byte{}
	for place, source := range i.copies {
		data, err := os.ReadFile(source)
		if err != nil {
			return nil, err
		}
		content["."+place] = data
	}
	for place, text := range i.scripts {
		content["."+place] = []byte(text)
	}
	others := []tar.Header{{Typeflag: tar.TypeDir, Name: "./tmp/", Mode: 0o1777}}
	for place, target := range i.links {
		others = append(others, tar.Header{Typeflag: tar.TypeSymlink, Name: "." + place, Linkname: target, Mode: 0o777})
	}
	return tarOf(content, others...)
}

var libraryLine = regexp.MustCompile(`(?m)^\t(?:\S+ => )?(/\S+) \(`)

// addLibraries adds the shared libraries that the image's programs need, and the loader. Some programs of conda-forge need only the
// loader, and ldd lists nothing for them, so it also gets a program that is known to be dynamic.
func (i image) addLibraries() {
	programs := slices.AppendSeq([]string{"/bin/true"}, maps.Values(i.copies))
	out, _ := exec.Command("ldd", programs...).Output() // it fails if one of them is static
	for _, match := range libraryLine.FindAllStringSubmatch(string(out), -1) {
		i.copies[match[1]] = match[1]
	}
}

// tarOf returns an archive of executable files, and of entries without content.
func tarOf(content map[string][]byte, others ...tar.Header) ([]byte, error) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(content)) {
		errs = append(errs, w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(content[name]))}))
		_, err := w.Write(content[name])
		errs = append(errs, err)
	}
	for _, h := range others {
		errs = append(errs, w.WriteHeader(&h))
	}
	errs = append(errs, w.Close())
	return archive.Bytes(), errors.Join(errs...)
}
