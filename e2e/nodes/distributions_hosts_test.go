//go:build linux

package nodes

import (
	_ "embed"
	"fmt"
)

//go:embed testdata/distribution.sh
var distributionScript string

func (d distribution) config() string {
	if d.name == "k0s" {
		return "/etc/k0s/k0s.yaml"
	}
	return "/etc/rancher/" + d.name + "/config.yaml"
}

// configure turns on encryption at rest, with a file of the user.
func (d distribution) configure(n *node) {
	const keys = "/etc/at-rest/keys.yaml"
	n.write(keys, `apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources: [{resources: [secrets], providers: [{aescbc: {keys: [{name: own, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}]}]
`)
	n.must("chgrp nogroup /etc/at-rest " + keys + "; chmod 750 /etc/at-rest; chmod 640 " + keys)
	flag := "kube-apiserver-arg: encryption-provider-config=" + keys + "\n"
	n.write(d.config(), map[string]string{
		"k3s":  flag,
		"rke2": flag + "node-ip: " + n.address + "\n",
		"k0s": "spec:\n  api:\n    extraArgs:\n      encryption-provider-config: " + keys +
			"\n  storage:\n    etcd:\n      peerAddress: " + n.address + "\n",
	}[d.name])
}

// install writes the program and the unit. Without data, the host joins the first one.
func (d distribution) install(n, first *node) {
	args, join, defaultAddress := "server", " --server="+first.name, n.address
	switch d.name {
	case "k3s":
		args, defaultAddress = "server '--node-ip' '"+n.address+"'", "127.0.0.2"
	case "rke2":
		n.write("/usr/local/bin/rke2-killall.sh", "#!/bin/sh\nsystemctl stop rke2-server\n")
		n.write(d.config()+".d/disk.yaml", "data-dir: "+d.root+"\n")
	case "k0s":
		args, join = "controller", " --token-file=/root/token"
		n.write("/root/token", first.name)
	}
	if n != first {
		args += join
	}
	n.write("/usr/local/bin/"+d.name, distributionScript)
	n.write("/etc/systemd/system/"+d.unit+".service", fmt.Sprintf(`[Service]
Type=notify
ExecStart=/usr/local/bin/%s \
    %s \

ExecStartPost=/usr/local/bin/%[1]s bootstrap
Restart=always
RestartSec=2
TimeoutStopSec=3
`, d.name, args))
	n.must(fmt.Sprintf("chmod +x /usr/local/bin/%s*; echo %s >address; systemctl daemon-reload", d.name, defaultAddress))
}

func (d distribution) start(n, first *node) {
	d.install(n, first)
	n.must("systemctl start " + d.unit)
	n.eventually(ctl + "endpoint health")
}

// serveAPI starts kube-apiserver as the unit apiserver. To save time, it runs only while a story needs it.
func (d distribution) serveAPI(hosts ...*node) {
	atOnce("systemd-run --collect -u apiserver -p KillSignal=KILL -p Restart=always -p RestartSec=3 "+d.name+" apiserver", hosts...)
	for _, n := range hosts {
		n.eventually(d.name + " kubectl get --raw /readyz; " + d.name + " kubectl get --raw /api/v1/namespaces/default")
	}
}
