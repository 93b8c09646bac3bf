package audit

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"

	corev1 "k8s.io/api/core/v1"
)

// addVirtual records that host can take over the given virtual IPs.
func (o *observation) addVirtual(host string, addresses ...string) {
	if o.virtualIPs == nil {
		o.virtualIPs = make(map[string][]string)
	}

	for _, a := range addresses {
		if !slices.Contains(o.virtualIPs[a], host) { // keepalived has several processes
			o.virtualIPs[a] = append(o.virtualIPs[a], host)
		}
	}
}

// kubeVIP returns the virtual IPs that a kube-vip container manages.
func kubeVIP(c *corev1.Container) []string {
	for _, v := range c.Env {
		if v.Name == "address" || v.Name == "vip_address" { // kube-vip used vip_address until version 0.8
			return parseAddresses(v.Value)
		}
	}
	return nil
}

// virtualBlock matches the virtual_ipaddress blocks in a keepalived configuration.
var virtualBlock = regexp.MustCompile(`\bvirtual_ipaddress(?:_excluded)?\s*\{([^}]*)\}`)

// virtualIPs returns the virtual IPs in the configuration file of a keepalived process.
func (f *files) virtualIPs(p process) []string {
	flags := component{args: p.args[1:]}
	file, _ := flags.flag("use-file")
	if i := slices.Index(p.args, "-f"); i >= 0 && i+1 < len(p.args) {
		file = p.args[i+1]
	}

	data, err := f.read(p.root + cmp.Or(file, "/etc/keepalived/keepalived.conf"))
	if err != nil {
		return nil
	}

	var all []string
	for _, block := range virtualBlock.FindAllStringSubmatch(string(data), -1) {
		all = append(all, parseAddresses(block[1])...)
	}
	return all
}

// parseAddresses returns the IP addresses in a text, separated by spaces or commas. It drops prefix lengths such as /24.
func parseAddresses(text string) []string {
	var all []string
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		word, _, _ = strings.Cut(word, "/")
		if ip, err := netip.ParseAddr(word); err == nil {
			all = append(all, ip.String())
		}
	}
	return all
}
