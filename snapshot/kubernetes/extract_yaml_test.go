package kubernetes_test

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

// awkwardStrings look like other types or like the syntax of YAML, or have characters that need escapes.
var awkwardStrings = []string{
	"", "yes", "no", "on", "Off", "y", "N", "true", "null", "Null", "~", "=",
	"1e3", "0123", "0o17", "0x1f", "0b11", "1_000", "+1", "-0", ".5", "1.", ".inf", ".NaN", "12:30:45", "18446744073709551616",
	"2026-01-02", "2026-01-02T03:04:05Z", "2026-1-2 3:4:5",
	" ", "  two blanks", "\t", "\n", "\n\n", "\r\n", "first\n  second\n", "blank \nat the end",
	"-", "- a", "---", "...", "a: b", "a #b", "#", "?", "|", ">", "&a", "*a", "!a", "%a", "@a", "`a", "{a}", "[a]", "'", `"`, `\`,
	"größe", "日本語", "😀", "\u00a0", "\u2028", "\ufeff", "\x00", "\x1b[2J",
	strings.Repeat("a long line ", 12), strings.Repeat("x", 200),
}

var awkwardScalars = []any{
	nil, true, false, 0, -1, 1<<53 + 1, math.MaxInt64, math.MinInt64,
	0.5, -1e-7, 1234567.5, 1e21, math.MaxFloat64, math.SmallestNonzeroFloat64,
}

func awkwardString(random *rand.Rand) (s string) {
	for range 1 + random.IntN(2)*random.IntN(4) {
		s += awkwardStrings[random.IntN(len(awkwardStrings))]
	}
	return s
}

func awkwardValue(random *rand.Rand, depth int) any {
	switch kind := random.IntN(6); {
	case kind == 0:
		return awkwardScalars[random.IntN(len(awkwardScalars))]
	case kind < 3 || depth == 0:
		return awkwardString(random)
	case kind == 3:
		list := make([]any, random.IntN(5))
		for i := range list {
			list[i] = awkwardValue(random, depth-1)
		}
		return list
	}

	// The library's order of three keys with digits can depend on chance, so there are at most two.
	fields := make(map[string]any)
	for range random.IntN(3) {
		fields[awkwardString(random)] = awkwardValue(random, depth-1)
	}
	return fields
}

func order(spec any) map[string]any {
	return map[string]any{"apiVersion": "example.com/v1", "kind": "Order", "spec": spec}
}

// readBack returns the JSON that kubectl makes of a manifest.
func readBack(t *testing.T, manifest string) string {
	t.Helper()
	data, err := yaml.YAMLToJSON([]byte(manifest))
	if err != nil {
		t.Fatalf("%v:\n%s", err, manifest)
	}
	return string(data)
}

// kubectl reads each manifest back to the stored object, and would print the same text for it.
func TestManifestsReadBackAsStored(t *testing.T) {
	s := newStore(t)
	random := rand.New(rand.NewPCG(1, 2))

	var stored [][]byte
	for i := range rounds.Of(20_000, 2000) {
		stored = append(stored, must.Get(json.Marshal(order(awkwardValue(random, 4)))))
		s.put(fmt.Sprint("example.com/orders/shop/", i), string(stored[i]))
	}

	manifests, _ := s.extract("", "", kubernetes.ExtractOptions{Raw: true})
	expect.Equal(t, "manifests", len(manifests), len(stored))
	for i, manifest := range manifests {
		expect.Equal(t, "the object that was read back", readBack(t, manifest), string(stored[i]))
		expect.Equal(t, "the manifest", manifest, string(must.Get(yaml.JSONToYAML(stored[i]))))
	}
}

// For these values, kubectl would print another text or none, but it reads the manifest correctly.
func TestUnusualValuesReadBack(t *testing.T) {
	for stored, want := range map[string]string{
		`1e6`:                  `1000000`,
		`10000000000000000000`: `10000000000000000000`,
		`"a\u007fb"`:           "\"a\u007fb\"",
		`"a\u0085b"`:           "\"a\u0085b\"",
	} {
		s := newStore(t)
		s.put("example.com/orders/shop/first", string(must.Get(json.Marshal(order(json.RawMessage(stored))))))
		manifests, _ := s.extract("", "", kubernetes.ExtractOptions{Raw: true})
		expect.Contains(t, readBack(t, manifests[0]), `"spec":`+want+"}")
	}

	s := newStore(t)
	s.put("configmaps/shop/latin1", &corev1.ConfigMap{Data: map[string]string{"text": "gr\xf6n"}})
	manifests, _ := s.extract("", "", kubernetes.ExtractOptions{Raw: true})
	var read corev1.ConfigMap
	expect.NoError(t, yaml.Unmarshal([]byte(manifests[0]), &read))
	expect.Equal(t, "text that is not UTF-8", read.Data["text"], "gr\ufffdn")
}
