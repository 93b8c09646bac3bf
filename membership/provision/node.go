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
	// AdminConfig is the kubeconfig that each control-plane node of kubeadm has.
	AdminConfig = "/etc/kubernetes/admin.conf"
	// JoinUnit runs kubeadm join, so that the end of a connection does not interrupt it. kubeadm cannot resume a join.
	JoinUnit = "etcdha-kubeadm-join"
)

var joinConfig = "/run/etcdha-kubeadm-join.yaml" // tests change it

var errNoAPIServer = errors.New("it has no kube-apiserver")

// Node has what a further control-plane node takes from an existing one.
type Node struct {
	API      string // the apiVersion of kubeadm's configuration
	Endpoint string // the controlPlaneEndpoint as HOST:PORT; "" without one
	Port     int    // of kube-apiserver
	// Files are those of [kubeadm.JoinFiles]. They can be secret.
	Files []NodeFile
	// Omitted lists the files that are named but not copied, each with the reason.
	Omitted []string
	// OmitsEncryption means that the apiserver of a new node could not read the Secrets.
	OmitsEncryption bool
	// EtcdDir is where a new node will have the db and the WAL of etcd; "" if kubeadm's configuration does not tell that.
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

// An Invitation lets a host join the control plane for an hour.
type Invitation struct{ Token, CAHash, CertificateKey string }

func (*Local) invite(ctx context.Context, _ None) (i Invitation, _ error) {
	// Without the configuration, kubeadm would look for the certificates in its default directory.
	const config = "cluster.yaml" // in the directory of the request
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

// Join is the request of a host that becomes a control-plane node.
type Join struct {
	Node
	Invitation
	Name, Address, DataDir string
	Learner                datadir.Owner // zero until it is added
	// HasSameKernel means that a node already runs on this kernel, whatever kubeadm thinks of it.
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
	if exists(patches) {
		config["patches"] = object{"directory": patches}
	}
	return yaml.Marshal(config)
}

// prepareNode writes the files, and lets kubeadm check the host and pull the images.
func (l *Local) prepareNode(ctx context.Context, j Join) (None, error) {
	for _, f := range j.Files {
		if err := f.install(l.suffix()); err != nil {
			return None{}, err
		}
	}

	const name = "join.yaml" // in the directory of the request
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

// joinNode runs kubeadm join, which takes over the learner with the peer URL of this host, and promotes it. joinNode returns
// when the member votes: the next one need not wait for this apiserver.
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

// awaitNode waits for the end of kubeadm join, and then for the control plane of this host. Up to 1.32, kubeadm does not wait for that.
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

// probeAPI returns the local address of the apiserver of this host, or an error unless that is ready.
func (*Local) probeAPI(ctx context.Context, _ None) (string, error) {
	f := host.FindAPIServer()
	if f == nil {
		return "", errNoAPIServer
	}
	return apiserver.OwnAddress(f), host.APIServerReady(ctx, f)
}

// followJoin is [Local.awaitJoin] with an error for a failure.
func (l *Local) followJoin(ctx context.Context, isEnough func(context.Context) bool) error {
	hasFailed, err := l.awaitJoin(ctx, isEnough)
	if hasFailed {
		log, _ := output(ctx, "journalctl", "--unit="+JoinUnit, "--output=cat", "--lines=12") // only for people
		err = fmt.Errorf("kubeadm join has failed:\n%s", log)
	}
	return err
}

// awaitJoin waits until kubeadm join has ended, or isEnough holds. isEnough may be nil.
func (l *Local) awaitJoin(ctx context.Context, isEnough func(context.Context) bool) (hasFailed bool, _ error) {
	for {
		state, _ := output(ctx, "systemctl", "is-active", JoinUnit) // its exit code repeats the state
		if !slices.Contains([]string{"active", "activating", "deactivating"}, state) {
			return state == "failed", ctx.Err()
		}
		if isEnough != nil && isEnough(ctx) {
			return false, nil
		}
		l.Control.Waiting("kubeadm join; to follow it there: journalctl -fu " + JoinUnit)
		if err := timer.Sleep(ctx, time.Second/2); err != nil {
			return false, err
		}
	}
}

func (l *Local) resetNode(ctx context.Context, _ None) (None, error) {
	if _, err := outputOf(ctx, kubeadm.Reset(host.Root)); err != nil {
		return None{}, err
	}
	_ = run(ctx, "systemctl", "reset-failed", JoinUnit) // it fails unless a join has failed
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

// setForKubeadm writes settings of etcd into kubeadm's configuration in the cluster, and reports whether it has lacked them.
func (*Local) setForKubeadm(ctx context.Context, c KubeadmChange) (differs bool, _ error) {
	client, err := apiserver.OpenKube(AdminConfig)
	if err != nil {
		return false, err
	}
	_, err = client.ChangeClusterConfiguration(ctx, func(before string) (after string, err error) {
		after = before
		for _, name := range slices.Sorted(maps.Keys(c.Settings)) {
			if after, err = host.SetByKubeadm(after, name, c.Settings[name]); err != nil {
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
