// Package kubernetes recovers Kubernetes objects from an etcd db. It decrypts and decodes the values that
// kube-apiserver has stored, and turns them into manifests for kubectl apply.
//
// Built-in types are decoded by Kubernetes' own scheme. Custom resources stay as they are.
package kubernetes

import (
	"bytes"
	"errors"

	apiextensionsv1 "k8s.io/apiextensions-api/pkg/apis/apiextensions/v1"
	apiextensions "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/install"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/runtime/serializer/cbor/direct"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Prefixes of stored values. kube-apiserver stores built-in types as protobuf, and the others as JSON or, with a feature
// gate, as CBOR.
var (
	protobufPrefix = []byte("k8s\x00")
	cborPrefix     = []byte("\xd9\xd9\xf7")
)

// An object is a stored Kubernetes object, decoded into generic JSON values.
type object = unstructured.Unstructured

// object decrypts and decodes the object in a record.
func (d *Decrypter) object(r dbfile.Record) (*object, error) {
	value, err := d.Decrypt(r.Key, r.Value)
	if err != nil {
		return nil, err
	}
	return decode(value)
}

// objectToApply is like [Decrypter.object], but may omit the managed fields. Converting them takes more time than converting the
// rest of a typical object.
func (d *Decrypter) objectToApply(r dbfile.Record) (*object, error) {
	value, err := d.Decrypt(r.Key, r.Value)
	if err != nil {
		return nil, err
	}
	if !bytes.HasPrefix(value, protobufPrefix) {
		return decode(value)
	}

	typed, kind, err := scheme.Codecs.UniversalDeserializer().Decode(value, nil, nil)
	if err != nil {
		return nil, err
	}

	// The managers tell who chose the addresses of a Service, and who wrote Endpoints; see clean and isRecreated.
	needsManagers := kind.Kind == "Service" || kind.Kind == "Endpoints"
	if m, ok := typed.(metav1.Object); ok && !needsManagers {
		m.SetManagedFields(nil)
	}
	return toObject(typed, *kind)
}

// decode decodes an unencrypted stored value.
func decode(value []byte) (*object, error) {
	o := new(object)
	var err error
	switch {
	case bytes.HasPrefix(value, protobufPrefix):
		return decodeTyped(value)
	case bytes.HasPrefix(value, cborPrefix):
		err = direct.Unmarshal(value, &o.Object)
	default:
		err = json.Unmarshal(value, &o.Object)
	}
	if err != nil {
		return nil, err
	}

	if o.GetKind() == "" || o.GetAPIVersion() == "" {
		return nil, errors.New("not a Kubernetes object")
	}

	if o.GetKind() == "CustomResourceDefinition" {
		definition, err := decodeDefinition(value)
		if err != nil {
			return nil, err
		}
		return toObject(definition, apiextensionsv1.SchemeGroupVersion.WithKind(o.GetKind()))
	}

	return o, nil
}

// metadata returns the metadata of a stored object, or empty metadata if the value is unreadable. For a protobuf value,
// it decodes only the metadata.
func metadata(value []byte) metav1.Object {
	m := new(metav1.ObjectMeta)
	if encoded, ok := bytes.CutPrefix(value, protobufPrefix); ok {
		if m.Unmarshal(encodedMetadata(encoded)) != nil {
			return new(metav1.ObjectMeta)
		}
		return m
	}

	if o, err := decode(value); err == nil {
		return o
	}
	return m
}

// encodedMetadata returns the still encoded ObjectMeta of a protobuf value.
func encodedMetadata(encoded []byte) []byte {
	// These are the protobuf field numbers of runtime.Unknown.Raw and of every type's metadata.
	const raw, metadata = 2, 1
	return field(field(encoded, raw), metadata)
}

func decodeTyped(value []byte) (*object, error) {
	typed, kind, err := scheme.Codecs.UniversalDeserializer().Decode(value, nil, nil)
	if err != nil {
		return nil, err
	}
	return toObject(typed, *kind)
}

// definitions is a scheme with all API versions of CustomResourceDefinition.
var definitions = func() *runtime.Scheme {
	s := runtime.NewScheme()
	apiextensions.Install(s)
	return s
}()

// decodeDefinition decodes a CustomResourceDefinition and converts it to v1. kube-apiserver stores definitions as
// v1beta1, but no longer accepts that version from clients.
func decodeDefinition(value []byte) (*apiextensionsv1.CustomResourceDefinition, error) {
	internal, _, err := serializer.NewCodecFactory(definitions).UniversalDecoder().Decode(value, nil, nil)
	if err != nil {
		return nil, err
	}
	v1 := new(apiextensionsv1.CustomResourceDefinition)
	return v1, definitions.Convert(internal, v1, nil)
}

func toObject(typed runtime.Object, kind schema.GroupVersionKind) (*object, error) {
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(typed)
	if err != nil {
		return nil, err
	}
	o := &object{Object: content}
	o.SetGroupVersionKind(kind)
	return o, nil
}
