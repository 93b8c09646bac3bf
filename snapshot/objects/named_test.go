package objects_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// Each object that kube-apiserver wrote is found by its name, without a search through the keys.
func TestNamesLeadToTheKeysOfKubernetes(t *testing.T) {
	for line := range strings.Lines(string(must.Get(os.ReadFile("testdata/keys.txt")))) {
		key, _, _ := strings.Cut(line, " ")
		id, ok := objects.ParseKey(objects.DefaultPrefix, []byte(key))
		isAggregated := strings.Contains(key, id.Group+"/"+id.Group+"/") && id.Group != ""
		if !ok || isAggregated {
			continue
		}

		expect.Equal(t, "key of "+id.String(), objects.Key(objects.DefaultPrefix, id), key)

		selector := must.Get(objects.NewSelector(id.String(), id.Namespace))
		if candidates := selector.Candidates(nil); !slices.Contains(candidates, id) {
			t.Errorf("%s: the candidates %v lack the object", key, candidates)
		}
	}
}

func TestCandidatesOfACustomType(t *testing.T) {
	orders := objects.Type{Group: "example.com", Resource: "orders"}
	custom := []objects.Type{orders, {Group: "example.com", Resource: "invoices"}}
	selector := must.Get(objects.NewSelector("order/first", "shop"))

	expect.Equal(t, "candidates without the custom types", len(selector.Candidates(nil)), 0)
	expect.Equal(t, "candidates", selector.Candidates(custom),
		[]objects.ID{{Type: orders, Name: "first"}, {Type: orders, Namespace: "shop", Name: "first"}})
}
