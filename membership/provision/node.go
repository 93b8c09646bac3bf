package provision

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/node/cri"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/host"
)

const (
	// AdminConfig is the admin kubeconfig, which kubeadm writes on every control-plane node.
	AdminConfig = "/etc/kubernetes/admin.conf"

	// JoinUnit is the transient systemd unit that runs kubeadm join. The unit survives a lost connection, which matters
	// because kubeadm cannot resume a join.
	JoinUnit = "etcdha-kubeadm-join"
)

var joinConfig = "/run/etcdha-kubeadm-join.yaml" // tests override this path

var errNoAPIServer = errors.New("it has no kube-apiserver")

// Node holds the settings and files that a new control-plane node copies from an existing node.
type Node struct {
	API      string // the apiVersion of kubeadm's configuration
	Endpoint string // the controlPlaneEndpoint as HOST:PORT; "" if it is not set
	Port     int    // the port of kube-apiserver

	// Files holds the files that [kubeadm.JoinFiles] lists. They may contain secrets.
	Files []NodeFile

	// Omitted lists the files that the configuration refers to but that are not copied, each with the reason.
	Omitted []string

	// OmitsEncryption means that kubeadm's configuration lacks encryption at rest, so a new apiserver could not read the Secrets.
	OmitsEncryption bool

	// EtcdDir is the directory for etcd's db and WAL on a new node. It is "" if kubeadm's configuration does not
	// determine the directory.
	EtcdDir string
}

func (*Local) describeNode(ctx context.Context, _ None) (n Node, _ error) {
	f := host.FindAPIServer()
	if f == nil {
		return n, errNoAPIServer
	}

	text, err := clusterConfiguration(ctx)
	if err != nil {
		return n, err
	}

	var header struct {
		APIVersion string `json:"apiVersion"`
		Etcd       struct{ Local struct{ DataDir string } }
	}
	_, port, _ := net.SplitHostPort(apiserver.OwnAddress(f))
	n.Endpoint, err = kubeadm.Endpoint(text, port)
	if err != nil {
		return n, err
	}
	if err := yaml.Unmarshal([]byte(text), &header); err != nil {
		return n, err
	}

	n.API = header.APIVersion
	n.OmitsEncryption = host.KubeadmOmitsEncryption(f, text, kubeadm.Patches)
	if setup := etcdflags.OfHost("/"); setup.DataDir() == header.Etcd.Local.DataDir && setup.Value("wal-dir") == "" {
		n.EtcdDir = setup.DataDir()
	}
	n.Port, _ = strconv.Atoi(port)

	n.Files, n.Omitted, err = readNodeFiles()
	return n, err
}

func clusterConfiguration(ctx context.Context) (string, error) {
	return output(ctx, "kubectl", "get", "--kubeconfig="+AdminConfig, "--request-timeout=20s", "--namespace=kube-system",
		"configmap/kubeadm-config", "--output=jsonpath={.data.ClusterConfiguration}")
}

// An Invitation holds the credentials with which a host joins the control plane. It is valid for one hour.
type Invitation struct{ Token, CAHash, CertificateKey string }

func (*Local) invite(ctx context.Context, _ None) (i Invitation, _ error) {
	// Pass the cluster's configuration to kubeadm in a file. Without it, kubeadm would look for the certificates in its
	// default directory.
	const config = "cluster.yaml" // relative to the step's working directory
	text, err := clusterConfiguration(ctx)
	if err != nil {
		return i, err
	}
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		return i, err
	}

	uploaded, err := outputOf(ctx, kubeadm.InitPhase(config, "upload-certs", "--upload-certs"))
	if err != nil {
		return i, err
	}

	line, err := outputOf(ctx, kubeadm.CreateToken(AdminConfig))
	i.CertificateKey = uploaded[strings.LastIndexByte(uploaded, '\n')+1:]
	i.Token, _ = etcdflags.Value(strings.Fields(line), "token")
	i.CAHash, _ = etcdflags.Value(strings.Fields(line), "discovery-token-ca-cert-hash")
	return i, err
}

// Join is the request for [PrepareNode] and [JoinNode], which turn a host into a control-plane node.
type Join struct {
	Node
	Invitation
	Name, Address, DataDir string
	Learner                datadir.Owner // zero until the learner is added to the cluster

	// HasSameKernel means that an existing node runs the same kernel version. kubeadm's SystemVerification check is then ignored.
	HasSameKernel bool
}

func (j Join) configuration(patches string) ([]byte, error) {
	type object = map[string]any
	var ignored []string
	if j.HasSameKernel {
		ignored = append(ignored, "SystemVerification")
	}

	token := object{"apiServerEndpoint": j.Endpoint, "token": j.Token, "caCertHashes": []string{j.CAHash}}
	endpoint := object{"advertiseAddress": j.Address, "bindPort": j.Port}
	socket, err := cri.Choose(host.Root, nil)
	if err != nil {
		return nil, err
	}

	config := object{
		"apiVersion": j.API, "kind": "JoinConfiguration",
		"discovery":        object{"bootstrapToken": token},
		"controlPlane":     object{"certificateKey": j.CertificateKey, "localAPIEndpoint": endpoint},
		"nodeRegistration": kubeadm.Registration(j.Name, socket, j.DataDir, ignored...),
	}
	if fileutil.Exist(patches) {
		config["patches"] = object{"directory": patches}
	}

	return yaml.Marshal(config)
}

// prepareNode writes the node's files, and runs kubeadm's preflight phase, which checks the host and pulls the images.
func (l *Local) prepareNode(ctx context.Context, j Join) (None, error) {
	for _, f := range j.Files {
		if err := f.install(l.suffix()); err != nil {
			return None{}, err
		}
	}

	const name = "join.yaml" // relative to the step's working directory
	config, err := j.configuration(kubeadm.Patches)
	if err != nil {
		return None{}, err
	}
	if err := os.WriteFile(name, config, 0o600); err != nil {
		return None{}, err
	}

	_, err = outputOf(ctx, kubeadm.Join(name, "preflight"))
	return None{}, err
}

// joinNode runs kubeadm join. kubeadm starts and promotes the learner that has this host's peer URL. joinNode returns
// as soon as the member is a voter, so that the next node need not wait for this node's apiserver.
func (l *Local) joinNode(ctx context.Context, j Join) (None, error) {
	patches, err := j.guardFirstStart()
	if err != nil {
		return None{}, err
	}

	config, err := j.configuration(patches)
	if err != nil {
		return None{}, err
	}
	if err := writeFile(joinConfig, config, 0o600); err != nil {
		return None{}, err
	}

	cleanUp := "--property=ExecStopPost=/bin/rm -rf " + joinConfig + " " + joinPatches()
	asUnit := []string{"--unit=" + JoinUnit, "--setenv=PATH=" + os.Getenv("PATH"), cleanUp}
	if err := run(ctx, "systemd-run", append(asUnit, kubeadm.Join(joinConfig, "")...)...); err != nil {
		return None{}, errors.Join(err, os.Remove(joinConfig), os.RemoveAll(joinPatches()))
	}

	return None{}, l.followJoin(ctx, l.isVoter)
}

// isVoter reports whether the etcd of this host has been promoted.
func (l *Local) isVoter(ctx context.Context) bool {
	config, source := host.FindEtcd(nil, etcdflags.OfHost("/"), host.CertificatesDir())
	if source == "" || len(config.Endpoints) == 0 {
		return false
	}

	client := membership.Connect(config, l.Control.Now)
	defer client.Close()

	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	status, err := client.Status(ctx, config.Endpoints[0])
	return err == nil && !status.Learner
}

// awaitNode waits until kubeadm join has ended and this host's control plane is ready. kubeadm 1.32 and older do not
// wait for the control plane.
func (l *Local) awaitNode(ctx context.Context, wait time.Duration) (None, error) {
	if err := l.followJoin(ctx, nil); err != nil {
		return None{}, err
	}

	f := host.FindAPIServer()
	if f == nil {
		return None{}, errNoAPIServer
	}

	control := *l.Control
	control.Wait = wait
	if err := control.AwaitAPIServer(ctx, f); err != nil {
		return None{}, fmt.Errorf("kube-apiserver is not ready: %w", err)
	}
	return None{}, control.AwaitControllers(ctx)
}

// probeAPI returns the local address of this host's apiserver. It returns an error if the apiserver is not ready.
func (*Local) probeAPI(ctx context.Context, _ None) (string, error) {
	f := host.FindAPIServer()
	if f == nil {
		return "", errNoAPIServer
	}
	return apiserver.OwnAddress(f), host.APIServerReady(ctx, f)
}

// followJoin is like [Local.awaitJoin], but returns a failed join as an error that includes the end of kubeadm's log.
func (l *Local) followJoin(ctx context.Context, isEnough func(context.Context) bool) error {
	hasFailed, err := l.awaitJoin(ctx, isEnough)
	if hasFailed {
		log, _ := output(ctx, "journalctl", "--unit="+JoinUnit, "--output=cat", "--lines=12") // the log is optional
		err = fmt.Errorf("kubeadm join has failed:\n%s", log)
	}
	return err
}

// awaitJoin waits until kubeadm join has ended or the optional isEnough callback returns true.
func (l *Local) awaitJoin(ctx context.Context, isEnough func(context.Context) bool) (hasFailed bool, _ error) {
	for {
		state, _ := output(ctx, "systemctl", "is-active", JoinUnit) // the exit code adds nothing to the output
		if !slices.Contains([]string{"active", "activating", "deactivating"}, state) {
			return state == "failed", ctx.Err()
		}
		if isEnough != nil && isEnough(ctx) {
			return false, nil
		}

		l.Control.Waiting("kubeadm join, whose log is in the journal of the unit " + JoinUnit)
		if err := timer.Sleep(ctx, time.Second/2); err != nil {
			return false, err
		}
	}
}

func (l *Local) resetNode(ctx context.Context, _ None) (None, error) {
	if _, err := outputOf(ctx, kubeadm.Reset(host.Root)); err != nil {
		return None{}, err
	}
	_ = run(ctx, "systemctl", "reset-failed", JoinUnit) // the unit exists only after a failed join

	var stopped []string
	for _, program := range []string{"kube-scheduler", "kube-controller-manager", "kube-apiserver", "etcd"} {
		stopped = append(stopped, staticpod.Aside(program))
	}
	return None{}, setAside(l.suffix(), stopped...)
}

// KubeadmChange is the request for [SetForKubeadm].
type KubeadmChange struct {
	Settings map[string]string
	IsDryRun bool
}

// setForKubeadm writes etcd settings into kubeadm's ClusterConfiguration. It reports whether the configuration differed.
func (*Local) setForKubeadm(ctx context.Context, c KubeadmChange) (differs bool, _ error) {
	client, err := apiserver.OpenKube(AdminConfig)
	if err != nil {
		return false, err
	}

	_, err = client.ChangeClusterConfiguration(ctx, func(before string) (after string, err error) {
		after = before
		for _, name := range slices.Sorted(maps.Keys(c.Settings)) {
			after, err = host.SetByKubeadm(after, name, c.Settings[name])
			if err != nil {
				return "", err
			}
		}

		differs = after != before
		if c.IsDryRun {
			return before, nil
		}
		return after, nil
	})
	if errors.Is(err, apiserver.ErrNoKubeadm) {
		return false, nil
	}
	return differs, err
}
