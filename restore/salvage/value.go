package salvage

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// The prefixes of Kubernetes values that are not stored as JSON.
var (
	protobufMagic  = []byte("k8s\x00")
	encryptedMagic = []byte("k8s:enc:")
)

// mayBeDamaged reports whether a value looks like a Kubernetes object that is malformed or contains a whole sector of zeros.
func mayBeDamaged(r dbfile.Record) bool {
	if !bytes.HasPrefix(r.Key, []byte("/")) {
		return false
	}

	if bytes.HasPrefix(r.Value, []byte(`{"apiVersion":`)) || bytes.HasPrefix(r.Value, []byte(`{"kind":`)) {
		return !json.Valid(r.Value)
	}

	if !bytes.HasPrefix(r.Value, []byte("k8s")) {
		return false
	}
	envelope, isProtobuf := bytes.CutPrefix(r.Value, protobufMagic)
	return bytes.Contains(r.Value, zeroSector) || isProtobuf && !isMessage(envelope)
}

// looksDamaged reports whether a value's content alone shows that it is damaged. It is stricter than [mayBeDamaged],
// and excludes values that a healthy cluster can have: the values of other programs, and objects that embed a file or
// message with many zeros.
func looksDamaged(r dbfile.Record) bool {
	if !mayBeDamaged(r) {
		return false
	}

	envelope, isProtobuf := bytes.CutPrefix(r.Value, protobufMagic)
	switch {
	case isProtobuf && !isMessage(envelope):
		return wasEnvelope(envelope)
	case isProtobuf:
		return hasHoleInText(envelope) || failsToDecode(r.Value)
	case r.Value[0] == '{':
		return wasJSONObject(r)
	}
	return bytes.HasPrefix(r.Value, encryptedMagic)
}

// kube-apiserver wraps each protobuf object in an envelope, a [runtime.Unknown]. The envelope begins with the API
// version, the kind and the object's field tag. It ends with two empty fields.
var (
	envelopeStart = regexp.MustCompile(`(?s)^\n.\n.[\w./-]+\x12.\w+\x12`)
	envelopeEnd   = []byte("\x1a\x00\x22\x00")
)

// wasEnvelope reports whether malformed data was once a Kubernetes protobuf envelope. The data must begin or end like
// an envelope, or end with zeros.
func wasEnvelope(data []byte) bool {
	return envelopeStart.Match(data) || bytes.HasSuffix(data, envelopeEnd) || bytes.HasSuffix(data, zeroSector[:len(envelopeEnd)])
}

// wasJSONObject reports whether malformed JSON was once a Kubernetes object. The key alone does not prove this, because
// other programs also use the prefix /registry.
func wasJSONObject(r dbfile.Record) bool {
	has := func(part string) bool { return bytes.Contains(r.Value, []byte(part)) }
	isLikely := has(`"metadata":`) || has("\x00")
	return has(`"creationTimestamp":`) || isLikely && bytes.HasPrefix(r.Key, []byte("/registry/"))
}

// failsToDecode reports whether a value has a built-in Kubernetes type, but cannot be decoded by kube-apiserver.
func failsToDecode(value []byte) bool {
	_, _, err := scheme.Codecs.UniversalDeserializer().Decode(value, nil, nil)
	return err != nil && !runtime.IsNotRegisteredError(err)
}

// textAround is the number of text bytes that hasHoleInText requires on each side of a run of zeros. Binary data rarely
// contains that much text.
const textAround = 32

// hasHoleInText reports whether data contains text that is interrupted by whole sectors of zeros.
func hasHoleInText(data []byte) bool {
	for {
		before, rest, found := bytes.Cut(data, zeroSector)
		if !found {
			return false
		}

		data = bytes.TrimLeft(rest, "\x00")
		isWholeSectors := (len(rest)-len(data))%sectorSize == 0
		isInside := min(len(before), len(data)) >= textAround
		if isWholeSectors && isInside && isText(slices.Concat(before[len(before)-textAround:], data[:textAround])) {
			return true
		}
	}
}

func isText(data []byte) bool {
	return !slices.ContainsFunc(data, func(b byte) bool { return b < '\t' || b > '~' })
}

func isMessage(data []byte) bool {
	for len(data) > 0 {
		_, _, n := protowire.ConsumeField(data)
		if n < 0 {
			return false
		}
		data = data[n:]
	}
	return true
}
