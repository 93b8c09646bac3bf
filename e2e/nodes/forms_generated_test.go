//go:build linux

package nodes

import (
	"fmt"
	"strings"
	"testing"
)

// This file writes the parts of a [form] for a [combination].

const (
	domain = "example.com"

	// hostsOfALife is the number of hosts that a life uses: two members, a new one, and a successor.
	hostsOfALife = 4

	// natPrefix and the last number of its own address give the address of a host behind one-to-one NAT (RFC 5737).
	natPrefix = "198.51.100."
)

func generateForm(t *testing.T, c combination) *form {
	f := newForm(t, c.String())
	f.parts["members"] = "2"
	f.parts["package"] = c.network() + c.makeUsrReadOnly()
	f.parts["setup"] = c.installEtcd()

	if c.has("keyHere") {
		f.parts["setup"] += c.issueCertificates()
	} else {
		f.parts["certificates"] = c.issueCertificates()
	}
	if c.has("sudo") && !c.has("plain") {
		f.parts["setup"] += "find /etc/etcd/pki -name '*.key' -exec chown etcd {} +\n"
	}
	if c.isGrown() {
		f.parts["grows"] = "--peer-urls=" + c.url(c.advertised(), 2380)
	}
	if c.has("learner") {
		f.parts["grows"] += " --learner"
	}
	if c.has("nat") {
		f.parts["new-host"] = c.advertised()
	}
	if c.has("wrapper") {
		f.parts["unit"] = "etcd3"
	}
	if c.has("sudo") {
		f.parts["sudo"] = "yes"
	}
	if c.has("shared") {
		f.parts["store"] = "/share/backups"
	}

	c.writeSettings(f.parts)
	return f
}

func (c combination) isGrown() bool { return c.has("grown") || c.has("learner") }

func (c combination) url(host string, port int) string {
	if c.has("plain") {
		return fmt.Sprintf("http://%s:%d", host, port)
	}
	return fmt.Sprintf("https://%s:%d", host, port)
}

// address returns the IP address of a host's interface, as it stands in a URL.
func (c combination) address() string {
	if c.has("ipv6") {
		return "[" + ipv6Prefix + "@NUMBER]"
	}
	return "@ADDRESS"
}

func (c combination) advertised() string {
	switch {
	case c.has("name"):
		return "@NAME." + domain
	case c.has("nat"):
		return natPrefix + "@NUMBER"
	}
	return c.address()
}

func (c combination) listenURLs(port int) string {
	loopback, anyAddress := "127.0.0.1", "0.0.0.0"
	if c.has("ipv6") {
		loopback, anyAddress = "[::1]", "[::]"
	}

	switch {
	case c.has("any"):
		return c.url(anyAddress, port)
	case c.has("both") && port == 2379:
		return c.url(c.address(), port) + "," + c.url(loopback, port)
	}
	return c.url(c.address(), port)
}

// eachHost replaces @NAME and @NUMBER in a text for each of the first hosts.
func eachHost(format string, count int) (all []string) {
	for i := 1; i <= count; i++ {
		all = append(all, strings.NewReplacer("@NAME", fmt.Sprint("w", i), "@NUMBER", fmt.Sprint(10+i)).Replace(format))
	}
	return all
}

// natRules translate both directions, because etcd compares the address of a peer with its certificate.
const natRules = "iptables -t nat -A OUTPUT -d " + natPrefix + "@NUMBER -j DNAT --to 192.0.2.@NUMBER\n" +
	"iptables -t nat -A INPUT -i eth0 -s 192.0.2.@NUMBER -p tcp --dport 2380 -j SNAT --to " + natPrefix + "@NUMBER\n"

// network gives a host its addresses, and the names of all hosts. Each host is its own DNS server.
func (c combination) network() string {
	script := ""
	record := "192.0.2.@NUMBER @NAME." + domain
	if c.has("ipv6") {
		script = "ip address add " + ipv6Prefix + "@NUMBER/64 dev eth0 nodad\n"
		record = ipv6Prefix + "@NUMBER @NAME." + domain
	}
	if c.has("nat") {
		script = "ip route add " + natPrefix + "0/24 dev eth0\n" + strings.Join(eachHost(natRules, hostsOfALife), "")
		record = natPrefix + "@NUMBER @NAME." + domain
	}
	script += "printf '%s\\n' '" + strings.Join(eachHost(record, hostsOfALife), "' '") + "' >>/etc/hosts\n"

	if c.has("srv") {
		service := "_etcd-server-ssl"
		if c.has("plain") {
			service = "_etcd-server"
		}
		records := eachHost("--srv-host="+service+"._tcp."+domain+",@NAME."+domain+",2380", 2)
		script += "systemd-run --unit=dns --property=Type=forking dnsmasq --conf-file=/dev/null --no-resolv --local=/#/ " +
			"--pid-file= --listen-address=127.0.0.1 --bind-interfaces " + strings.Join(records, " ") + "\n"
	}
	return script
}

const (
	containerImage   = "registry.example/etcd:v3"
	containerDataDir = "/etcd-data"
)

// makeUsrReadOnly leaves etcdha only on the first two hosts, in /opt/bin. A link stands for that directory in the PATH of a login.
func (c combination) makeUsrReadOnly() string {
	if !c.has("readOnlyUsr") {
		return ""
	}
	return `install -d -m 755 /opt/bin; test @NUMBER -gt 12 || install /usr/bin/etcdha /opt/bin
rm /usr/bin/etcdha; ln -sf /opt/bin/etcdha /usr/local/bin/etcdha
mount --bind -o ro /usr /usr
`
}

func (c combination) programDir() string {
	if c.has("readOnlyUsr") {
		return "/opt/bin"
	}
	return "/usr/local/bin"
}

func (c combination) installEtcd() string {
	script := "install /var/tmp/etcd " + c.programDir() + "; install -d -m 700 /var/lib/etcd\n"
	if c.has("container") {
		script = `mkdir -p /var/tmp/image/usr/local/bin /etc/containers; install -d -m 700 /var/lib/etcd
cp /var/tmp/etcd /var/tmp/image/usr/local/bin
printf '[storage]\ndriver = "vfs"\ngraphroot = "/var/lib/containers"\nrunroot = "/run/containers"\n' >/etc/containers/storage.conf
tar -C /var/tmp/image -c . | podman import --quiet - ` + containerImage + "\n"
	}

	if c.has("sudo") {
		script += "useradd --system --uid 400 etcd; chown etcd /var/lib/etcd\n"
	}
	return script
}

// subjectNames returns the names and addresses for which a certificate is valid.
func (c combination) subjectNames() string {
	own := "IP:" + strings.Trim(c.advertised(), "[]")
	switch {
	case c.has("name"):
		own = "DNS:@NAME." + domain
	case c.has("srv"): // the peers use the names in the records
		own += ",DNS:@NAME." + domain
	}

	const loopback = ",DNS:localhost,IP:127.0.0.1,IP:::1"
	switch {
	case c.has("own"):
		return own
	case c.has("common"):
		return strings.Join(eachHost(strings.ReplaceAll(own, "@ADDRESS", "192.0.2.@NUMBER"), hostsOfALife), ",") + loopback
	}
	return own + loopback
}

// issueCertificates returns a script that runs after [certificates].
func (c combination) issueCertificates() string {
	if c.has("plain") {
		return ""
	}

	script := `install -d -m 755 /etc/etcd /etc/etcd/pki; cd /etc/etcd/pki
sign() {
  openssl req -x509 $key -CA /share/$2/ca.pem -CAkey /share/$2/ca-key.pem -keyout $1.key -out $1.crt -subj /CN=etcd \
    -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=serverAuth,clientAuth -addext subjectAltName=` + c.subjectNames() + `
}
trust() {
  install -m 644 /share/$1/ca.pem $1.pem
`
	if c.has("keyHere") {
		script += "  test @STATE != new || install -m 600 /share/$1/ca-key.pem $1-key.pem\n"
	}
	script += "}\ntrust ca\n"

	switch {
	case c.has("common"):
		script += "test -e /share/server.crt || (cd /share; sign server ca); cp -p /share/server.* .\n"
	case c.has("twoCAs"):
		script += `! mkdir /share/peer-ca ||
  openssl req -x509 $key -keyout /share/peer-ca/ca-key.pem -out /share/peer-ca/ca.pem -subj /CN=peer-ca
trust peer-ca; sign server ca; sign peer peer-ca
`
	default:
		script += "sign server ca\n"
	}
	return script + "chmod 644 *.crt; cd\n"
}

// A setting is a flag of etcd, without its dashes.
type setting struct{ name, value string }

func (c combination) settings() []setting {
	dataDir := "/var/lib/etcd"
	if c.has("container") {
		dataDir = containerDataDir
	}

	all := []setting{
		{"name", "@NAME"}, {"data-dir", dataDir},
		{"listen-client-urls", c.listenURLs(2379)}, {"advertise-client-urls", c.url(c.advertised(), 2379)},
		{"listen-peer-urls", c.listenURLs(2380)}, {"initial-advertise-peer-urls", c.url(c.advertised(), 2380)},
	}

	members := setting{"initial-cluster", "@ALL(@NAME=" + c.url(c.advertised(), 2380) + ")"}
	switch {
	case c.has("srv"):
		return append(all, setting{"discovery-srv", domain})
	case c.isGrown():
		return append(all, members, setting{"initial-cluster-state", "@STATE"})
	}
	return append(all, members)
}

// tlsSettings returns the settings for the port of the clients, or of the peers. Their names have no prefix.
func (c combination) tlsSettings(ofPeers bool) []setting {
	if c.has("plain") {
		return nil
	}

	file, ca := "server", "ca"
	if ofPeers && c.has("twoCAs") {
		file, ca = "peer", "peer-ca"
	}

	const dir = "/etc/etcd/pki/"
	return []setting{
		{"cert-file", dir + file + ".crt"}, {"key-file", dir + file + ".key"},
		{"trusted-ca-file", dir + ca + ".pem"}, {"client-cert-auth", "true"},
	}
}

// writeSettings adds etcd's unit and its other files to the parts of a form.
func (c combination) writeSettings(parts map[string]string) {
	all := append(c.settings(), c.tlsSettings(false)...)
	for _, s := range c.tlsSettings(true) {
		all = append(all, setting{"peer-" + s.name, s.value})
	}

	service := "Type=notify\n"
	if c.has("sudo") {
		service += "User=etcd\n"
	}

	switch {
	case c.has("flags"):
		service += c.execStart(asFlags(all))
	case c.has("env"):
		parts["/etc/etcd.env"] = asVariables(all)
		service += "EnvironmentFile=/etc/etcd.env\n" + c.execStart("")
	case c.has("yaml"):
		parts["/etc/etcd/etcd.yaml"] = c.asYAML()
		service += c.execStart(" --config-file=/etc/etcd/etcd.yaml")
	default:
		service = "Delegate=yes\nExecStart=" + c.podmanRun() + asFlags(all)
	}

	file := "/etc/systemd/system/" + parts["unit"] + ".service"
	parts[file] = "[Service]\n" + service + "\nRestart=always\nRestartSec=2\n\n[Install]\nWantedBy=multi-user.target\n"
}

// execStart returns the line of a unit that starts etcd with some flags.
func (c combination) execStart(flags string) string {
	line := c.programDir() + "/etcd" + flags
	if c.has("wrapper") {
		return `ExecStart=/bin/sh -c "exec ` + line + `"`
	}
	return "ExecStart=" + line
}

// podmanRun keeps the container in the cgroup of its unit, so that stopping the unit ends etcd.
func (c combination) podmanRun() string {
	line := "/usr/bin/podman run --rm --replace --name etcd --network host --cgroups split --log-driver passthrough " +
		"--volume /var/lib/etcd:" + containerDataDir
	if !c.has("plain") {
		line += " --volume /etc/etcd/pki:/etc/etcd/pki:ro"
	}
	if c.has("sudo") {
		line += " --user 400"
	}
	return line + " " + containerImage + " /usr/local/bin/etcd"
}

func asFlags(all []setting) (text string) {
	for _, s := range all {
		text += fmt.Sprintf(" \\\n  --%s=%s", s.name, s.value)
	}
	return text
}

func asVariables(all []setting) (text string) {
	for _, s := range all {
		text += fmt.Sprintf("ETCD_%s=%s\n", strings.ToUpper(strings.ReplaceAll(s.name, "-", "_")), s.value)
	}
	return text
}

func (c combination) asYAML() string {
	lines := func(indent string, all []setting) (text string) {
		for _, s := range all {
			text += fmt.Sprintf("%s%s: %s\n", indent, s.name, s.value)
		}
		return text
	}

	text := lines("", c.settings())
	if !c.has("plain") {
		text += "client-transport-security:\n" + lines("  ", c.tlsSettings(false))
		text += "peer-transport-security:\n" + lines("  ", c.tlsSettings(true))
	}
	return text
}
