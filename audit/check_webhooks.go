package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/etcdha/etcdha/internal/advice"
)

// webhook is an admission webhook with failurePolicy Fail. While such a webhook is down, the apiserver rejects all
// matching changes.
type webhook struct {
	name    string
	config  string // KIND/NAME of the configuration object, for use with kubectl
	reviews string // the resources that the webhook reviews, comma-separated
	all     bool   // true if the webhook reviews all resources
	problem string // why the webhook is down; "" if no problem is known
}

func judgeWebhooks(o *observation, r *Result) {
	if o.lacks(r, kubernetes) || o.lacks(r, webhooks) {
		return
	}

	for _, w := range o.webhooks {
		if w.problem == "" {
			continue
		}

		remedy := advice.Hintf("start the webhook's Pods. "+
			"If the webhook blocks its own Pods, delete its configuration, and reapply it once the Pods are running:\n%s",
			advice.Commandf("kubectl get %s -o yaml > webhook.yaml && kubectl delete %s", w.config, w.config))
		f := r.down(remedy, "changes to %s are being rejected because webhook %s is not responding: %s", w.reviews, w.name, w.problem)
		if !w.all {
			// This webhook reviews only some resources, so Nodes and leases can still be updated. A finding that names no
			// hosts affects the whole control plane, and could be taken for the cause of findings about hosts. To prevent
			// that, name the webhook's configuration object in place of a host.
			f.on(w.config)
		}
	}
}

// readWebhooks reads the admission webhooks and finds out which are down. Not every webhook is reachable from this
// host, so it also sends a dry-run write to the apiserver.
func (o *observation) readWebhooks(ctx context.Context, api *kube) error {
	for _, kind := range []string{"validatingwebhookconfiguration", "mutatingwebhookconfiguration"} {
		var list admissionv1.ValidatingWebhookConfigurationList // also decodes the fields needed from mutating webhooks
		if err := api.read(ctx, &list, "/apis/admissionregistration.k8s.io/v1/"+kind+"s", nil); err != nil {
			return err
		}

		for _, config := range list.Items {
			for _, w := range config.Webhooks {
				if w.FailurePolicy != nil && *w.FailurePolicy == admissionv1.Ignore {
					continue
				}

				seen := webhook{name: w.Name, config: kind + "/" + config.Name}
				seen.reviews, seen.all = reviewedResources(w.Rules)
				if s := w.ClientConfig.Service; s != nil {
					served, err := api.hasReadyPod(ctx, s.Namespace, s.Name)
					if err != nil {
						return err
					}
					if !served {
						seen.problem = fmt.Sprintf("Service %s/%s has no ready Pods", s.Namespace, s.Name)
					}
				}

				o.webhooks = append(o.webhooks, seen)
			}
		}
	}

	// Skip the dry-run write if the audit runs in a Pod, because the Pod's ServiceAccount has no permission to write.
	if len(o.webhooks) > 0 && !api.inPod {
		if name, why := api.findFailingWebhook(ctx); name != "" {
			i := slices.IndexFunc(o.webhooks, func(w webhook) bool { return w.name == name })
			if i >= 0 && o.webhooks[i].problem == "" {
				o.webhooks[i].problem = why
			}
		}
	}

	return nil
}

// reviewedResources lists the resources that the rules of a webhook match, and reports whether the rules match every resource.
func reviewedResources(rules []admissionv1.RuleWithOperations) (resources string, all bool) {
	var names []string
	for _, r := range rules {
		switch {
		case !slices.ContainsFunc(r.Resources, func(name string) bool { return strings.HasPrefix(name, "*") }):
			names = append(names, r.Resources...)
		case slices.Contains(r.APIGroups, "*"):
			return "all objects", true
		default:
			for _, group := range r.APIGroups {
				names = append(names, "all objects of "+cmp.Or(group, "v1"))
			}
		}
	}

	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", "), false
}

// hasReadyPod reports whether a Service has a Pod that is ready.
func (k *kube) hasReadyPod(ctx context.Context, namespace, name string) (bool, error) {
	var list discoveryv1.EndpointSliceList
	ofService := url.Values{"labelSelector": {discoveryv1.LabelServiceName + "=" + name}}
	err := k.read(ctx, &list, "/apis/discovery.k8s.io/v1/namespaces/"+namespace+"/endpointslices", ofService)
	return slices.ContainsFunc(list.Items, func(s discoveryv1.EndpointSlice) bool {
		return slices.ContainsFunc(s.Endpoints, func(e discoveryv1.Endpoint) bool { return e.Conditions.Ready == nil || *e.Conditions.Ready })
	}), err
}

// webhookFailed matches the apiserver's error for a failed webhook call. See k8s.io/apiserver/pkg/util/webhook.
var webhookFailed = regexp.MustCompile(`failed calling webhook "([^"]+)"[:;] (.*)`)

// findFailingWebhook creates a ConfigMap as a dry run. If a webhook call fails, it returns the webhook's name and the reason.
func (k *kube) findFailingWebhook(ctx context.Context) (name, why string) {
	// Make the apiserver give up on a slow webhook before this client times out.
	query := url.Values{"dryRun": {"All"}, "timeout": {(answerTimeout * 4 / 5).String()}}
	r, err := k.send(ctx, http.MethodPost, "/api/v1/namespaces/default/configmaps", query, `{"metadata":{"name":"etcdha-audit"}}`)
	var answer struct{ Message string }
	if err != nil || json.Unmarshal(r.body, &answer) != nil {
		return "", ""
	}

	if found := webhookFailed.FindStringSubmatch(answer.Message); found != nil {
		return found[1], found[2]
	}
	return "", ""
}
