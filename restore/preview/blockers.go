package preview

import (
	"cmp"
	"path"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// Blocker is a webhook or an aggregated API for which kube-apiserver calls a Service. The affected requests fail as
// long as the Service has no Pod.
type Blocker struct {
	ID      objects.ID
	Service string // NAMESPACE/NAME
	Blocks  string // which requests fail, such as "changes of pods, deployments.apps"

	serviceName objectName
}

// blocking returns the blockers whose Service has no running Pod. The argument is the set of running Pods, or nil if unknown.
func (c *contents) blocking(running map[objectName]bool) []Blocker {
	var found []Blocker
	for _, b := range c.webhooks {
		if !slices.ContainsFunc(c.servicePods[b.serviceName], func(pod objectName) bool { return running[pod] }) {
			found = append(found, b)
		}
	}

	slices.SortFunc(found, func(a, b Blocker) int {
		return cmp.Or(cmp.Compare(a.ID.Type.String(), b.ID.Type.String()), cmp.Compare(a.ID.Name, b.ID.Name), cmp.Compare(a.Service, b.Service))
	})
	return slices.Compact(found)
}

// addEndpointSlice records the Pods that back a Service.
func (c *contents) addEndpointSlice(namespace string, value []byte) {
	var slice discoveryv1.EndpointSlice
	if kubeobject.Decode(value, &slice) != nil {
		return
	}

	service := objectName{namespace, slice.Labels[discoveryv1.LabelServiceName]}
	for _, e := range slice.Endpoints {
		if e.TargetRef != nil && e.TargetRef.Kind == "Pod" {
			c.servicePods[service] = append(c.servicePods[service], objectName{namespace, e.TargetRef.Name})
		}
	}
}

// addBlocker records the in-cluster Services that kube-apiserver has to call because of the given object. It handles
// admission webhooks that must not fail, conversion webhooks of custom resources, and aggregated APIs.
func (c *contents) addBlocker(id objects.ID, value []byte) {
	switch id.Type.String() {
	case "validatingwebhookconfigurations.admissionregistration.k8s.io":
		var config admissionv1.ValidatingWebhookConfiguration
		if kubeobject.Decode(value, &config) == nil {
			for _, w := range config.Webhooks {
				c.addWebhook(id, w.ClientConfig, w.FailurePolicy, w.Rules)
			}
		}

	case "mutatingwebhookconfigurations.admissionregistration.k8s.io":
		var config admissionv1.MutatingWebhookConfiguration
		if kubeobject.Decode(value, &config) == nil {
			for _, w := range config.Webhooks {
				c.addWebhook(id, w.ClientConfig, w.FailurePolicy, w.Rules)
			}
		}

	case "customresourcedefinitions.apiextensions.k8s.io":
		var crd customResourceDefinition
		if kubeobject.Decode(value, &crd) == nil {
			conversion := crd.Spec.Conversion
			c.addService(id, cmp.Or(conversion.Client.Service, conversion.Webhook.ClientConfig.Service), "reading and changing "+id.Name)
		}

	case "apiservices.apiregistration.k8s.io":
		var api apiService
		if kubeobject.Decode(value, &api) == nil {
			groupVersion := path.Join(api.Spec.Group, api.Spec.Version)
			c.addService(id, api.Spec.Service, "everything in the API "+groupVersion+", and the deletion of namespaces")
		}
	}
}

func (c *contents) addWebhook(
	id objects.ID, client admissionv1.WebhookClientConfig, policy *admissionv1.FailurePolicyType, rules []admissionv1.RuleWithOperations,
) {
	if client.Service == nil || policy != nil && *policy == admissionv1.Ignore {
		return
	}

	var resources []string
	for _, r := range rules {
		for _, resource := range r.Resources {
			group := strings.Join(r.APIGroups, "|")
			if group != "" && resource != "*" && resource != "*/*" {
				resource += "." + group
			}
			resources = append(resources, resource)
		}
	}
	slices.Sort(resources)

	what := strings.Join(slices.Compact(resources), ", ")
	if slices.ContainsFunc(resources, func(r string) bool { return r == "*" || r == "*/*" }) {
		what = "everything"
	}

	c.addService(id, &service{client.Service.Namespace, client.Service.Name}, "changes of "+what)
}

func (c *contents) addService(id objects.ID, s *service, blocks string) {
	if s != nil {
		c.webhooks = append(c.webhooks, Blocker{
			ID: id, Service: s.Namespace + "/" + s.Name, Blocks: blocks, serviceName: objectName{s.Namespace, s.Name},
		})
	}
}

// The following types decode the relevant fields of CustomResourceDefinitions and APIServices, which kube-apiserver
// stores as JSON.

type service struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

type customResourceDefinition struct {
	Spec struct {
		Conversion struct {
			Webhook struct {
				ClientConfig clientConfig `json:"clientConfig"`
			} `json:"webhook"`
			Client clientConfig `json:"webhookClientConfig"` // the field's name in v1beta1, the version that kube-apiserver stores
		} `json:"conversion"`
	} `json:"spec"`
}

type clientConfig struct {
	Service *service `json:"service"`
}

type apiService struct {
	Spec struct {
		Group   string   `json:"group"`
		Version string   `json:"version"`
		Service *service `json:"service"`
	} `json:"spec"`
}
