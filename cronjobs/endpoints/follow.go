package endpoints

import (
	"fmt"
	"slices"

	yaml "go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/internal/yamledit"
	"github.com/etcdha/etcdha/membership/host"
)

// Follow updates the endpoints in a configuration file after a membership change, and reports whether the file has changed.
//
// It edits the first list of endpoints that contains a removed or a current URL. It deletes the removed URLs from that list
// and adds the current URLs. The rest of the file stays the same, byte for byte.
func Follow(file string, removed, current []string) (bool, error) {
	data, err := textfile.Read(file)
	if err != nil {
		return false, err
	}
	known := slices.Concat(removed, current)
	list, err := findEndpointList(data, known)
	if list == nil {
		return false, err
	}

	old := valuesOf(list)
	wanted := slices.DeleteFunc(slices.Clone(old), func(url string) bool { return slices.Contains(removed, url) })
	for _, url := range current {
		if !slices.Contains(wanted, url) {
			wanted = append(wanted, url)
		}
	}
	if slices.Equal(slices.Sorted(slices.Values(old)), slices.Sorted(slices.Values(wanted))) {
		return false, nil
	}

	// The same URLs can occur in other lists and in comments, so parse each result to find the right edit.
	for _, edit := range yamledit.ReplaceLists(string(data), old, wanted, yamledit.DropComments) {
		text := yamledit.Apply(string(data), edit)
		if written, _ := findEndpointList([]byte(text), known); written != nil && slices.Equal(valuesOf(written), wanted) {
			return true, host.WriteFile(file, text)
		}
	}
	return false, fmt.Errorf("%s, line %d: this form of a list cannot be edited", file, list.Line)
}

// findEndpointList returns the first list of endpoints in a configuration that contains one of the given URLs, or nil. It ignores
// loopback URLs, because they can belong to any cluster.
func findEndpointList(data []byte, urls []string) (*yaml.Node, error) {
	var file struct {
		Clusters []struct{ Endpoints yaml.Node }
	}
	if err := yaml.Unmarshal(data, &file); err != nil {
		return nil, err
	}

	urls = slices.DeleteFunc(slices.Clone(urls), etcdclient.OnLoopback)
	for _, c := range file.Clusters {
		if firstCommon(valuesOf(&c.Endpoints), urls) != "" {
			return &c.Endpoints, nil
		}
	}
	return nil, nil
}

func valuesOf(list *yaml.Node) (values []string) {
	for _, item := range list.Content {
		values = append(values, item.Value)
	}
	return values
}
