// Package cri finds and stops the containers of static pods through the Container Runtime Interface of Kubernetes. It
// works without kubelet and kube-apiserver. It never returns a pod that kubelet received from kube-apiserver.
package cri

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	api "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// requestTimeout is the time limit for a request to the runtime. It is generous for a local socket, because the host
// may be overloaded.
const requestTimeout = 20 * time.Second

// sourceAnnotation is the annotation that records where kubelet found a pod. Its value is "file" for a static pod. See
// ConfigSourceAnnotationKey in kubelet.
const sourceAnnotation = "kubernetes.io/config.source"

// Runtime is the connection to a container runtime.
type Runtime struct {
	socket string
	conn   *grpc.ClientConn
	client api.RuntimeServiceClient
}

// Open returns a client for the runtime that listens on socket. The client connects at the first request.
func Open(socket string) (*Runtime, error) {
	conn, err := grpc.NewClient("unix://"+socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", socket, err)
	}
	return &Runtime{socket: socket, conn: conn, client: api.NewRuntimeServiceClient(conn)}, nil
}

// Close closes the connection.
func (r *Runtime) Close() { _ = r.conn.Close() }

// Sandbox is one instance of a static pod. kubelet creates a new sandbox when the manifest changes, and after a reboot.
type Sandbox struct {
	ID        string
	Namespace string

	// Name is the pod name from the manifest, followed by a hyphen and the node name.
	Name string

	// Ready is true if containers can start in the sandbox.
	Ready bool

	Containers []Container
}

// Container is one run of a container.
type Container struct {
	ID      string
	Name    string
	Created time.Time

	// Running and Exited are both false if the container has not started yet, or if its state is unknown.
	Running bool
	Exited  bool
}

// StaticPods returns the sandboxes of the matching static pods, with their containers.
func (r *Runtime) StaticPods(ctx context.Context, matches func(namespace, name string) bool) ([]Sandbox, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	list, err := r.client.ListPodSandbox(ctx, &api.ListPodSandboxRequest{})
	if err != nil {
		return nil, r.requestError("list the pods", err)
	}

	var all []Sandbox
	for _, item := range list.GetItems() {
		s := Sandbox{
			ID: item.GetId(), Namespace: item.GetMetadata().GetNamespace(), Name: item.GetMetadata().GetName(),
			Ready: item.GetState() == api.PodSandboxState_SANDBOX_READY,
		}
		if item.GetAnnotations()[sourceAnnotation] != "file" || !matches(s.Namespace, s.Name) {
			continue
		}

		containers, err := r.client.ListContainers(ctx, &api.ListContainersRequest{Filter: &api.ContainerFilter{PodSandboxId: s.ID}})
		if err != nil {
			return nil, r.requestError("list the containers of "+s.Name, err)
		}
		for _, c := range containers.GetContainers() {
			s.Containers = append(s.Containers, Container{
				ID: c.GetId(), Name: c.GetMetadata().GetName(), Created: time.Unix(0, c.GetCreatedAt()),
				Running: c.GetState() == api.ContainerState_CONTAINER_RUNNING, Exited: c.GetState() == api.ContainerState_CONTAINER_EXITED,
			})
		}

		all = append(all, s)
	}

	return all, nil
}

// Active reports whether the sandbox has a running container or is ready to start containers.
func (s Sandbox) Active() bool {
	return s.Ready || slices.ContainsFunc(s.Containers, func(c Container) bool { return c.Running })
}

// Stop sends SIGTERM to the containers of a sandbox, and SIGKILL after grace. Afterwards, no container can start in this sandbox.
func (r *Runtime) Stop(ctx context.Context, s Sandbox, grace time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, grace+requestTimeout)
	defer cancel()

	for _, c := range s.Containers {
		if c.Running && grace > 0 {
			// If this request fails, StopPodSandbox below kills the container.
			_, _ = r.client.StopContainer(ctx, &api.StopContainerRequest{ContainerId: c.ID, Timeout: int64(grace / time.Second)})
		}
	}

	_, err := r.client.StopPodSandbox(ctx, &api.StopPodSandboxRequest{PodSandboxId: s.ID})
	if err != nil && status.Code(err) != codes.NotFound {
		return r.requestError("stop "+s.Name, err)
	}
	return nil
}

// Details holds what the runtime reports about one container.
type Details struct {
	Started time.Time // zero if the container never started
	LogPath string

	// Args is the command line of the container's process. containerd and CRI-O report it. It may be empty with other runtimes.
	Args []string
}

// Details asks the runtime for the details of a container.
func (r *Runtime) Details(ctx context.Context, c Container) (Details, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	response, err := r.client.ContainerStatus(ctx, &api.ContainerStatusRequest{ContainerId: c.ID, Verbose: true})
	if err != nil {
		return Details{}, r.requestError("inspect the container "+c.Name, err)
	}

	// The CRI does not specify the format of the verbose information, so parse errors are ignored.
	var info struct {
		RuntimeSpec struct{ Process struct{ Args []string } }
	}
	_ = json.Unmarshal([]byte(response.GetInfo()["info"]), &info)

	d := Details{LogPath: response.GetStatus().GetLogPath(), Args: info.RuntimeSpec.Process.Args}
	if started := response.GetStatus().GetStartedAt(); started > 0 {
		d.Started = time.Unix(0, started)
	}
	return d, nil
}

// pullTimeout is the time limit for pulling an image. It allows for 100 MB on a slow link.
const pullTimeout = 2 * time.Minute

// EnsureImage pulls an image unless the runtime already has it. The pull does not use kubelet's registry credentials.
func (r *Runtime) EnsureImage(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()

	images := api.NewImageServiceClient(r.conn)
	image := &api.ImageSpec{Image: name}
	found, err := images.ImageStatus(ctx, &api.ImageStatusRequest{Image: image})
	if err == nil && found.GetImage() == nil {
		_, err = images.PullImage(ctx, &api.PullImageRequest{Image: image})
	}
	if err != nil {
		return r.requestError("get the image "+name, err)
	}
	return nil
}

func (r *Runtime) requestError(what string, err error) error {
	s := status.Convert(err)
	return fmt.Errorf("%s at %s: %s", what, r.socket, cmp.Or(s.Message(), s.Code().String()))
}
