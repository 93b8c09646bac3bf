package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/httpproxy"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/internal/timer"
)

// kube is a minimal client for the Kubernetes API.
type kube struct {
	server *url.URL
	file   string // path of the kubeconfig
	inPod  bool   // true if the client uses a Pod's in-cluster configuration
	http   *http.Client
	config *rest.Config

	credential  credential // the kubeconfig's client certificate; zero if there is none
	authorities []credential

	at  time.Time // the apiserver's clock at its last response; zero if unknown
	log *slog.Logger
}

// podToken is the path of the ServiceAccount token in a Pod.
const podToken = "/var/run/secrets/kubernetes.io/serviceaccount/token"

// openKube returns a client for a kubeconfig file. If file is "", it tries kubectl's kubeconfig, then the installer's
// kubeconfig, and then the Pod's ServiceAccount.
func openKube(file string) (*kube, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules() // $KUBECONFIG, ~/.kube/config
	rules.ExplicitPath = file
	if file == "" {
		existing := slices.DeleteFunc(slices.Clone(rules.Precedence), isMissing)
		switch len(existing) {
		case 0:
			if admin := adminConfig(); !isMissing(admin) {
				file = admin
				rules.ExplicitPath = admin
			}
		case 1:
			file = existing[0]
		default: // several kubeconfigs are merged, as in kubectl
			file = "your kubeconfig"
		}
	}

	if err := textfile.CheckKubeconfigs(rules.GetLoadingPrecedence()...); err != nil {
		return nil, fmt.Errorf("a working kubeconfig for the Kubernetes API (%w)", err)
	}

	config, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, nil).ClientConfig()
	if clientcmd.IsEmptyConfig(err) {
		return nil, errors.New("the Kubernetes API: --kubeconfig")
	}
	if err != nil {
		return nil, fmt.Errorf("a working kubeconfig for the Kubernetes API (%w)", err)
	}

	config.Timeout = answerTimeout
	httpproxy.NameInErrors(config)
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return nil, fmt.Errorf("a usable kubeconfig: %w", err)
	}

	server, _, err := rest.DefaultServerUrlFor(config)
	if err != nil {
		return nil, fmt.Errorf("a usable kubeconfig: %w", err)
	}

	k := &kube{server: server, file: file, inPod: config.BearerTokenFile == podToken, http: client, config: config}
	if rest.LoadTLSFiles(config) == nil {
		k.credential, _ = newCredential(file, config.CertData)
		k.authorities = newAuthorities(file, config.CAData)
	}
	return k, nil
}

func isMissing(file string) bool {
	_, err := os.Stat(file)
	return err != nil
}

// unavailableError means that the Kubernetes API is unreachable or responds with a server error.
type unavailableError struct {
	server string // the apiserver's URL
	err    error
}

func (e *unavailableError) Error() string {
	return fmt.Sprintf("%s does not serve requests: %v", e.server, e.err)
}

func (e *unavailableError) Unwrap() error { return e.err }

// maxResponseSize is the size limit for an API response, in bytes. It is enough for a page of nodes or Pods, given that
// etcd limits one object to 1.5 MiB.
const maxResponseSize = 64 << 20

// reply is an HTTP response from an apiserver.
type reply struct {
	code int
	text string // the status text, such as "403 Forbidden"
	date string
	body []byte
}

// loginGrace is how long fetch keeps waiting for a request to return after the request's timeout has passed. A request that
// takes even longer must be stuck in the kubeconfig's credential plugin.
const loginGrace = time.Second

// read reads an object or a page of a list.
func (k *kube) read(ctx context.Context, object any, name string, query url.Values) error {
	body, err := k.fetch(ctx, name, query)
	if err != nil {
		return err
	}

	if err := json.Unmarshal(body, object); err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	return nil
}

// fetch sends a GET request and returns the response body. It abandons a credential plugin that hangs.
func (k *kube) fetch(ctx context.Context, name string, query url.Values) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()

	r, err := timer.Within(ctx, k.log, loginGrace, func() (reply, error) { return k.send(ctx, http.MethodGet, name, query, "") })
	if errors.Is(err, timer.ErrAbandoned) {
		return nil, fmt.Errorf("log in with %s: %w", k.file, err)
	}
	if err != nil {
		return nil, err
	}

	if at, err := http.ParseTime(r.date); err == nil {
		k.at = at
	}

	switch {
	case r.code >= http.StatusInternalServerError: // typically, the apiserver cannot read from etcd
		return nil, &unavailableError{k.server.String(), errors.New(r.text)}
	case r.code == http.StatusUnauthorized && k.credential.cert != nil && etcdclient.OutOfDate(k.credential.cert) != "":
		return nil, fmt.Errorf("cannot authenticate with %s: its client certificate %s", k.file, etcdclient.OutOfDate(k.credential.cert))
	case r.code != http.StatusOK:
		return nil, fmt.Errorf("read %s with %s: %s", name, cmp.Or(k.file, "the ServiceAccount"), r.text)
	}
	return r.body, nil
}

func (k *kube) send(ctx context.Context, method, name string, query url.Values, body string) (reply, error) {
	target := strings.TrimSuffix(k.server.String(), "/") + name + "?" + query.Encode()
	request, err := http.NewRequestWithContext(ctx, method, target, strings.NewReader(body))
	if err != nil {
		return reply{}, err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Accept", "application/json, */*") // the service account keys are served with another media type

	response, err := k.http.Do(request)
	if failed, ok := errors.AsType[*url.Error](err); ok { // unwrap, because the text of a url.Error repeats the request
		err = failed.Err
	}
	if err != nil {
		return reply{}, &unavailableError{k.server.String(), err}
	}
	defer response.Body.Close()

	data, err := io.ReadAll(io.LimitReader(response.Body, maxResponseSize))
	if err != nil {
		return reply{}, fmt.Errorf("read %s: %w", name, err)
	}
	return reply{response.StatusCode, response.Status, response.Header.Get("Date"), data}, nil
}

func (o *observation) observeKubernetes(ctx context.Context, options Options) error {
	opening, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	api, err := timer.Within(opening, options.Log, 0, func() (*kube, error) { return openKube(options.Kubeconfig) })
	if err != nil {
		if errors.Is(err, timer.ErrAbandoned) {
			err = fmt.Errorf("a readable kubeconfig: %w", err)
		}
		return err
	}
	api.log = options.Log

	own := api.server
	err = o.readCluster(ctx, api)
	if unavailable, ok := errors.AsType[*unavailableError](err); ok {
		for _, another := range api.fallbacks(ctx, options) {
			if o.readCluster(ctx, another) == nil {
				options.Log.Warn("the apiserver in the kubeconfig is unavailable: using another apiserver", "error", unavailable, "apiserver",
					another.server.Host)
				api = another
				err = nil
				break
			}
		}
	}
	if err != nil {
		o.apiErr, _ = errors.AsType[*unavailableError](err) // nil for other errors
		return fmt.Errorf("the Kubernetes API: %w", err)
	}

	if !api.inPod && strings.Trim(own.Path, "/") == "" { // a URL with a path points to a proxy for several clusters
		o.clients = append(o.clients, client{
			name: yourKubectl, file: api.file, server: serverOf(own.Host), credential: api.credential, authorities: api.authorities,
		})
	}

	o.readLeases(ctx, api)
	o.readConfigMaps(ctx, api)
	o.readCronJobs(ctx, api)
	o.readDaemonSets(ctx, api)
	if err := o.readWebhooks(ctx, api); err != nil {
		o.missing[webhooks] = fmt.Sprintf("the admission webhooks (%v)", err)
	}

	o.unlisted = o.missingServers()
	o.api = api
	return nil
}

// readCluster reads the nodes and the apiservers, on which the other observations depend. After an error, it discards
// partial results, which would look like a small control plane.
func (o *observation) readCluster(ctx context.Context, api *kube) error {
	err := o.readNodes(ctx, api)
	if err == nil {
		err = o.readServers(ctx, api)
	}

	if err != nil {
		o.nodes = nil
		o.components = nil
		o.servers = nil
	}
	return err
}
