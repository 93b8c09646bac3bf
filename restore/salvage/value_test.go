package salvage

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

func TestOnlyImpossibleValuesLookDamaged(t *testing.T) {
	t.Parallel()
	encode := func(kind string, object interface{ Marshal() ([]byte, error) }) string {
		raw, err := object.Marshal()
		envelope, envelopeErr := (&runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: "v1", Kind: kind}, Raw: raw}).Marshal()
		if err != nil || envelopeErr != nil {
			t.Fatal(err, envelopeErr)
		}
		return "k8s\x00" + string(envelope)
	}
	object := func(kind, data string) string {
		return encode(kind, &corev1.Secret{Data: map[string][]byte{"file": []byte(data)}})
	}

	pod := encode("Pod", &corev1.Pod{Spec: corev1.PodSpec{Containers: make([]corev1.Container, 100)}})
	const key = "/registry/things/shop/a"
	text, block := strings.Repeat("some text\n", 10), strings.Repeat("\x00", 4096)

	for _, test := range []struct {
		name, key, value string
		want             bool
	}{
		{"a sound object", key, pod, false},
		{"a lost sector in a Pod", key, pod[:100] + block[:sectorSize] + pod[100+sectorSize:], true},
		{"a lost beginning", key, pod[:4] + "\xff\xff\xff" + pod[7:], true},
		{"only the prefix is left", key, pod[:4] + block[:100], true},
		{"zeros in the message of a Pod", key, encode("Pod", &corev1.Pod{Status: corev1.PodStatus{Message: block}}), false},
		{"zeros in the output of a probe", key, encode("Event", &corev1.Event{Message: text + block[:700] + text}), false},
		{"zeros in an unknown type", key, object("Thing", block), false},
		{"a master lease", "/registry/masterleases/192.0.2.1", object("Endpoints", "192.0.2.1"), false},
		{"zeros in CBOR", key, "\xd9\xd9\xf7\x59\x10\x00" + block, false},
		{"a load generator", key, "k8s\x00" + text, false},
		{"a load generator with a type", key, "k8s\x00\n\x0b\n\x02v1\x12\x05Lease" + key, false},
		{"a registry of services", "/registry/web", `{"kind":1}` + "\n" + `{"kind":2}`, false},
		{"a cut object", key, object("Secret", text)[:50], true},
		{"a hole in the text of a ConfigMap", key, object("ConfigMap", text+block+text), true},
		{"a file of zeros in a Secret", key, object("Secret", block), false},
		{"a binary file in a Secret", key, object("Secret", text+"\x7fELF\x02"+block+text), false},
		{"an archive in a ConfigMap", key, object("ConfigMap", text+block[len(text):]+text), false},
		{"an encrypted value", key, "k8s:enc:aescbc:v1:key:\xff\x00\x01", false},
		{"zeros in an encrypted value", key, "k8s:enc:aescbc:v1:key:" + block, true},
		{"malformed JSON", key, `{"apiVersion":"v1",` + block, true},
		{"malformed JSON below another prefix", "/a/things/a", `{"apiVersion":"v1","metadata":{"creationTimestamp":"` + block, true},
		{"lines of JSON of another program", "/app/log", `{"kind":1}` + "\n" + `{"kind":2}`, false},
		{"zeros of another program", "/app/name", "k8s-prod" + block, false},
	} {
		if got := looksDamaged(dbfile.Record{Key: []byte(test.key), Value: []byte(test.value)}); got != test.want {
			t.Errorf("%s: looks damaged: %t", test.name, got)
		}
	}
}
