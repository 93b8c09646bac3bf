package apiserver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/httpproxy"
	"github.com/etcdha/etcdha/internal/textfile"
)

const (
	// kubeTimeout limits one request to the Kubernetes API. An apiserver that is shutting down may never finish its response.
	kubeTimeout = 10 * time.Second

	// maxKubeResponse is the size limit for a response, in bytes. Any Kubernetes object fits, because etcd accepts only 1.5 MiB.
	maxKubeResponse = 4 << 20
)

// KubeClient is a client of the Kubernetes API with the credentials of a kubeconfig.
type KubeClient struct {
	server string // base URL without a trailing slash
	http   *http.Client
}

// OpenKube returns a client for the current context of a kubeconfig. It returns a usage error if the kubeconfig is
// invalid or does not verify the server's certificate.
func OpenKube(kubeconfig string) (*KubeClient, error) {
	c, err := openKube(kubeconfig, nil)
	if err != nil {
		return nil, fail.As(fail.ErrUsage, fmt.Errorf("kubeconfig %s: %w", kubeconfig, err))
	}
	return c, nil
}

func openKube(kubeconfig string, overrides *clientcmd.ConfigOverrides) (*KubeClient, error) {
	if err := textfile.CheckKubeconfigs(kubeconfig); err != nil {
		return nil, err
	}

	content, err := clientcmd.LoadFromFile(kubeconfig)
	if err == nil {
		err = clientcmd.ResolveLocalPaths(content)
	}
	if err != nil {
		return nil, err
	}
	if err := checkContext(content); err != nil {
		return nil, err
	}

	config, err := clientcmd.NewDefaultClientConfig(*content, overrides).ClientConfig()
	if err != nil {
		return nil, err
	}

	server, _, err := rest.DefaultServerUrlFor(config)
	switch {
	case err != nil || server.User != nil:
		return nil, errors.New("its server is not a valid URL")
	case server.Scheme != "https":
		return nil, errors.New("its server does not use https")
	case config.Insecure:
		return nil, fail.WithHint(errors.New("it sets insecure-skip-tls-verify, so the server would not be verified"),
			"set certificate-authority in the kubeconfig instead")
	}

	config.Timeout = kubeTimeout
	httpproxy.NameInErrors(config)
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return nil, err
	}
	client.CheckRedirect = noRedirect // do not send the token to another server

	return &KubeClient{server: strings.TrimRight(server.String(), "/"), http: client}, nil
}

// checkContext rejects a kubeconfig whose current context is incomplete or uses a credential plugin. With an incomplete
// context, client-go would connect anonymously. A plugin has no time limit, may wait for a browser, and would run as
// root in the agent.
func checkContext(c *api.Config) error {
	current := c.Contexts[c.CurrentContext]
	if current == nil {
		return fmt.Errorf("its current context, %q, does not exist", c.CurrentContext)
	}

	user := c.AuthInfos[current.AuthInfo]
	switch {
	case user == nil || c.Clusters[current.Cluster] == nil:
		return fmt.Errorf("context %q names a cluster or a user that does not exist", c.CurrentContext)
	case user.Exec != nil || user.AuthProvider != nil:
		return fail.WithHint(errors.New("it uses a credential plugin, which etcdha does not run"),
			"pass a kubeconfig with a client certificate or a token, such as /etc/kubernetes/admin.conf")
	}
	return nil
}

// statusError is an HTTP error response, with the message from its Kubernetes Status object.
type statusError struct {
	code    int
	message string
}

func (e *statusError) Error() string { return fmt.Sprintf("%d %s", e.code, e.message) }

// do sends a request, and decodes the response into the last argument.
func (c *KubeClient) do(ctx context.Context, method, path string, body []byte, object any) error {
	request, err := http.NewRequestWithContext(ctx, method, c.server+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Accept", "application/json")
	request.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	request.Close = true // the apiserver may restart before the next request

	answer, err := c.http.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()

	data, err := io.ReadAll(io.LimitReader(answer.Body, maxKubeResponse))
	if err != nil {
		return fmt.Errorf("%s %s: %w", method, c.server+path, err)
	}
	if answer.StatusCode != http.StatusOK {
		var status struct{ Message string }
		_ = json.Unmarshal(data, &status) // a proxy may not answer in JSON
		return fmt.Errorf("%s: %w", c.server, &statusError{answer.StatusCode, cmp.Or(status.Message, http.StatusText(answer.StatusCode))})
	}

	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber() // preserve numbers exactly when the object is written back
	if err := decoder.Decode(object); err != nil {
		return fmt.Errorf("%s %s: %w", method, c.server+path, err)
	}
	return nil
}
