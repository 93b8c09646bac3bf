package salvage

import (
	"bytes"
	"encoding/json"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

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

// looksDamaged is [mayBeDamaged] without the values that a sound cluster can have: those of other programs, and files with zeros in
// a Secret or ConfigMap. It needs no other evidence.
func looksDamaged(r dbfile.Record) bool {
	if !mayBeDamaged(r) {
		return false
	}
	if envelope, isProtobuf := bytes.CutPrefix(r.Value, protobufMagic); isProtobuf {
		return !holdsFiles(envelope) || hasHoleInText(envelope)
	}
	if r.Value[0] == '{' {
		return bytes.HasPrefix(r.Key, []byte("/registry/")) || bytes.Contains(r.Value, []byte(`"creationTimestamp":`))
	}
	return bytes.HasPrefix(r.Value, encryptedMagic)
}

// holdsFiles reports whether the envelope of an object has a well-formed Secret or ConfigMap. Their data can be any bytes.
func holdsFiles(envelope []byte) bool {
	const typeField, objectField, kindField, metadataField = 1, 2, 2, 1 // of runtime.Unknown, runtime.TypeMeta and each object
	kind, object := string(field(field(envelope, typeField), kindField)), field(envelope, objectField)
	isWellFormed := isMessage(envelope) && isMessage(object) && !bytes.Contains(field(object, metadataField), zeroSector)
	return isWellFormed && (kind == "Secret" || kind == "ConfigMap")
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

// field returns the bytes of a field of a protobuf message, or nil.
func field(message []byte, number protowire.Number) []byte {
	for len(message) > 0 {
		found, kind, n := protowire.ConsumeField(message)
		if n < 0 {
			return nil
		}
		if found == number && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(message)
			value, _ := protowire.ConsumeBytes(message[tag:])
			return value
		}
		message = message[n:]
	}
	return nil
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
