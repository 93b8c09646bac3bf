package democmd

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
)

// The demo writes objects like those in a small Kubernetes cluster.
const (
	apps        = 100       // each app has a Pod, a Secret and an Event
	eventTTL    = time.Hour // the default of kube-apiserver
	samplePod   = "/registry/pods/default/web-7"
	greetingKey = "/registry/configmaps/default/greeting"
)

// fill writes objects, and compacts a part of their history.
func (c client) fill(ctx context.Context) error {
	var lease *clientv3.LeaseGrantResponse
	err := retry(ctx, func(ctx context.Context) (err error) {
		lease, err = c.Grant(ctx, int64(eventTTL/time.Second))
		return err
	})
	if err != nil {
		return err
	}

	for i := range apps {
		if err := c.createApp(ctx, fmt.Sprintf("web-%d", i), lease.ID); err != nil {
			return err
		}
	}

	if _, err := c.Compact(ctx, apps, clientv3.WithCompactPhysical()); err != nil {
		return err
	}
	return c.loseGreeting(ctx)
}

// loseGreeting creates and deletes the ConfigMap that docs/first-steps.md looks for.
func (c client) loseGreeting(ctx context.Context) error {
	if err := c.renewLease(ctx); err != nil {
		return err
	}
	if err := c.create(ctx, "ConfigMap", "greeting", &corev1.ConfigMap{Data: map[string]string{"text": "hello"}}); err != nil {
		return err
	}
	if err := c.write(ctx, clientv3.OpDelete(greetingKey)); err != nil {
		return err
	}
	return c.renewLease(ctx)
}

// renewLease writes a node's Lease. "etcdha snapshot log" dates a change by the Leases written before and after it.
func (c client) renewLease(ctx context.Context) error {
	return c.create(ctx, "Lease", "node-1", &coordinationv1.Lease{
		TypeMeta:   metav1.TypeMeta{APIVersion: coordinationv1.SchemeGroupVersion.String()},
		ObjectMeta: metav1.ObjectMeta{Namespace: corev1.NamespaceNodeLease},
		Spec:       coordinationv1.LeaseSpec{RenewTime: &metav1.MicroTime{Time: cmdline.Now()}},
	})
}

func (c client) createApp(ctx context.Context, name string, events clientv3.LeaseID) error {
	pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "nginx"}}}}
	if err := c.create(ctx, "Pod", name, pod); err != nil {
		return err
	}
	if err := c.create(ctx, "Secret", name, &corev1.Secret{Data: map[string][]byte{"token": []byte("demo")}}); err != nil {
		return err
	}
	event := &corev1.Event{Reason: "Started", InvolvedObject: corev1.ObjectReference{Kind: "Pod", Name: name}}
	return c.create(ctx, "Event", name, event, clientv3.WithLease(events))
}

type object interface {
	runtime.Object
	metav1.Object
}

// create stores an object under the etcd key and in the encoding that kube-apiserver uses. If the object has no API group
// or namespace, the core group and the default namespace are used.
func (c client) create(ctx context.Context, kind, name string, o object, options ...clientv3.OpOption) error {
	group := cmp.Or(o.GetObjectKind().GroupVersionKind().GroupVersion(), corev1.SchemeGroupVersion)
	o.GetObjectKind().SetGroupVersionKind(group.WithKind(kind))
	o.SetNamespace(cmp.Or(o.GetNamespace(), metav1.NamespaceDefault))
	o.SetName(name)
	o.SetCreationTimestamp(metav1.NewTime(cmdline.Now()))

	var value bytes.Buffer
	if err := protobuf.NewSerializer(nil, nil).Encode(o, &value); err != nil {
		return fmt.Errorf("encode %s %s: %w", kind, name, err)
	}

	key := fmt.Sprintf("/registry/%ss/%s/%s", strings.ToLower(kind), o.GetNamespace(), name)
	return c.write(ctx, clientv3.OpPut(key, value.String(), options...))
}
