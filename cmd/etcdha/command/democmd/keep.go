package democmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership"
)

// followPause is the interval at which the demo checks for added members.
const followPause = time.Second

// config is the configuration file for docs/first-steps.md. The backups are hourly, so a slow reader's backup is not overdue.
const config = `server: {listen: "127.0.0.1:%d"}
webhooks:
- {name: demo, url: %q}
stores:
  local: {url: %q}
clusters:
- name: demo
  endpoints: [%s]
  tls: {caFile: %q, certFile: %q, keyFile: %q}
  stores: [local]
  files: [%q, %q, %q]
  encryption:
    recipients: [%s]
    identityFiles: [%q]
  keep: {last: 10}
  jobs:
    snapshot: {schedule: "@every 1h"}
    rehearse: {schedule: "@every 5m"}
    prune: {schedule: "@every 5m"}
    health: {schedule: "@every 10s"}
`

// variables is the shell snippet that makes etcdha use the demo cluster. The snippet first unsets all ETCDHA_ and ETCDCTL_
// variables, because they could point to a real cluster. If no such variable exists, "unset" would get no argument, which
// is an error in zsh. The snippet therefore always unsets DEMO as well.
const variables = `
  unset DEMO $(env | cut -d= -f1 | sed -nE '/^ETCD(HA|CTL)_/p')
  export DEMO=%s
  export ETCDHA_CONFIG="$DEMO/etcdha.yaml" ETCDHA_STORE="$DEMO/backups"
  export ETCDCTL_CERT="$DEMO/client.crt" ETCDCTL_KEY="$DEMO/client.key"
  export ETCDCTL_CACERT="$DEMO/ca.crt"
  export ETCDCTL_ENDPOINTS=%s
  export PEER_M5=%s PEER_M6=%s
  export PAGE=https://127.0.0.1:%d
`

// keepRunning prints how to use the cluster. Until the interrupt, it starts the members that the user adds, and rewires the manifest.
func (d *demo) keepRunning(ctx context.Context) error {
	ports, release, err := throwaway.FreePorts(1)
	if err != nil {
		return err
	}
	defer release()

	d.Stdout = console.Unheld(d.Stdout) // the user needs the variables even with --quiet
	webhookURL, webhook, err := d.startWebhook()
	if err != nil {
		return fmt.Errorf("start the webhook: %w", err)
	}
	defer webhook.Close()

	if err := d.writeConfig(ports[0], webhookURL); err != nil {
		return fmt.Errorf("write the configuration: %w", err)
	}

	if err := d.printVariables(ports[0]); err != nil {
		return err
	}

	for timer.Sleep(ctx, followPause) == nil {
		if len(d.connection().Endpoints) == 0 {
			return errors.New("all members of the demo have stopped")
		}
		if err := errors.Join(d.startAdded(ctx), d.rewire(ctx)); err != nil && ctx.Err() == nil {
			d.Log.Warn("cannot follow the members", "error", err)
		}
	}
	return nil
}

// writeConfig writes the configuration, and creates the store and the keys that it names.
func (d *demo) writeConfig(pagePort int, webhookURL string) error {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return err
	}

	// Write absolute paths, because "etcdha cronjob manifest" would treat a relative path as a path inside the pod.
	dir, err := filepath.Abs(d.live.Dir)
	if err != nil {
		return err
	}

	path := func(name string) string { return filepath.Join(dir, name) }
	content := fmt.Appendf(nil, config, pagePort, webhookURL, path("backups"), strings.Join(d.connection().Endpoints, ", "),
		path("ca.crt"), path("client.crt"), path("client.key"),
		path("pki/ca.crt"), path("pki/ca.key"), path("pki/sa.key"), key.Recipient(), path("backup.key"))
	return errors.Join(
		writeKubernetesKeys(path("pki")),
		os.Mkdir(path("backups"), 0o700),
		os.WriteFile(path("backup.key"), []byte(key.String()+"\n"), 0o600),
		os.WriteFile(path("etcdha.yaml"), content, 0o600),
	)
}

// printVariables reserves the addresses of two more members. It prints shell variables with these addresses and with the
// settings for connecting to the cluster.
func (d *demo) printVariables(pagePort int) error {
	m5, err5 := d.live.NewMember("m5")
	m6, err6 := d.live.NewMember("m6")
	dir, err := filepath.Abs(d.live.Dir)
	if err := cmp.Or(err5, err6, err); err != nil {
		return err
	}

	fmt.Fprintln(d.Stdout, "The cluster runs until Ctrl-C. Paste these lines into another terminal:")
	fmt.Fprintf(console.Verbatim(d.Stdout), variables,
		text.Quote(dir), strings.Join(d.connection().Endpoints, ","), m5.PeerURL, m6.PeerURL, pagePort)
	console.PrintNext(d.Stdout, "etcdha snapshot save")
	return nil
}

// startAdded starts the etcd of each new member whose peer URL belongs to the demo.
func (d *demo) startAdded(ctx context.Context) error {
	connection := d.connection()
	etcd := membership.Connect(connection, cmdline.Now)
	defer etcd.Close()

	o, err := membership.Observe(ctx, etcd, membership.ObserveOptions{Endpoints: connection.Endpoints, Now: cmdline.Now})
	if err != nil {
		return err
	}

	for _, m := range o.Members {
		server := d.serverAt(m.PeerURLs)
		if m.Started() || server == nil || !server.Exited() {
			continue
		}

		if err := os.RemoveAll(server.DataDir); err != nil { // a removed member with the same URL may have left data
			return err
		}
		if err := d.live.Join(server, membership.NewMember(o, m.ID, server.Name).InitialCluster); err != nil {
			return err
		}
		d.ok("started the etcd of %s", server.Name)
	}
	return nil
}

// serverAt returns the server with one of these peer URLs, or nil.
func (d *demo) serverAt(peerURLs []string) *throwaway.Server {
	for _, server := range d.live.Members {
		if slices.Contains(peerURLs, server.PeerURL) {
			return server
		}
	}
	return nil
}
