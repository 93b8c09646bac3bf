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

// The beginnings of the values of Kubernetes that are not JSON.
var (
	protobufMagic  = []byte("k8s\x00")
	encryptedMagic = []byte("k8s:enc:")
)

// mayBeDamaged reports whether a value resembles one of Kubernetes, and is malformed or has as many zeros as a lost sector.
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

// looksDamaged is [mayBeDamaged] without the values that a sound cluster can have: those of other programs, and objects with zeros in
// a file or message. It needs no other evidence.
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

// The envelope of kube-apiserver, a [runtime.Unknown], begins with the version, the kind and the tag of the object. It ends with two
// empty fields.
var (
	envelopeStart = regexp.MustCompile(`(?s)^\n.\n.[\w./-]+\x12.\w+\x12`)
	envelopeEnd   = []byte("\x1a\x00\x22\x00")
)

// wasEnvelope reports whether malformed data have one end of an envelope left, or zeros in place of its end.
func wasEnvelope(data []byte) bool {
	return envelopeStart.Match(data) || bytes.HasSuffix(data, envelopeEnd) || bytes.HasSuffix(data, zeroSector[:len(envelopeEnd)])
}

// wasJSONObject reports whether malformed JSON was an object of Kubernetes. Other programs use the prefix /registry too.
func wasJSONObject(r dbfile.Record) bool {
	has := func(part string) bool { return bytes.Contains(r.Value, []byte(part)) }
	isLikely := has(`"metadata":`) || has("\x00")
	return has(`"creationTimestamp":`) || isLikely && bytes.HasPrefix(r.Key, []byte("/registry/"))
}

// failsToDecode reports whether a value is of a built-in type, and kube-apiserver cannot read it.
func failsToDecode(value []byte) bool {
	_, _, err := scheme.Codecs.UniversalDeserializer().Decode(value, nil, nil)
	return err != nil && !runtime.IsNotRegisteredError(err)
}

// textAround is the number of bytes on each side of a hole that have to be text. Binary data rarely have so many.
const textAround = 32

// hasHoleInText reports whether zeros of the length of whole sectors interrupt a text.
func hasHoleInText(data []byte) bool {
	for {
		before, rest, found := bytes.Cut(data, zeroSector)
		if !found {
			return false
		}
		data = bytes.TrimLeft(rest, "\x00")
		isWholeSectors, isInside := (len(rest)-len(data))%sectorSize == 0, min(len(before), len(data)) >= textAround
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
