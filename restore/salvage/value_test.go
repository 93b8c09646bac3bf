package salvage

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

func TestOnlyImpossibleValuesLookDamaged(t *testing.T) {
	t.Parallel()
	bytesField := func(number protowire.Number, value string) string {
		return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), value))
	}
	object := func(kind, data string) string {
		entry := bytesField(2, bytesField(1, "file")+bytesField(2, data))
		return "k8s\x00" + bytesField(1, bytesField(1, "v1")+bytesField(2, kind)) + bytesField(2, bytesField(1, bytesField(1, "a"))+entry)
	}
	const key = "/registry/things/shop/a"
	text, block := strings.Repeat("some text\n", 10), strings.Repeat("\x00", 4096)
	for _, test := range []struct {
		name, key, value string
		want             bool
	}{
		{"a sound object", key, object("Pod", text), false},
		{"zeros in a Pod", key, object("Pod", block), true},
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
