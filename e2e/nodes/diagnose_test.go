//go:build linux

package nodes

import (
	"context"
	"time"
)

// diagnosis prints what runs on a node, and the last lines of the logs of kubelet and of each container's latest start.
const diagnosis = `
echo '== manifests'; ls /etc/kubernetes/manifests /etc/kubernetes/*.yaml
echo '== containers'
ctr -n k8s.io tasks ls | while read -r id pid state; do
  for log in /var/log/containers/*-"$id".log; do [ ! -L "$log" ] || echo "$state $pid $(basename "$log" "-$id.log")"; done
done
echo '== pods'; timeout 15 kubectl get pods -A -o wide --field-selector "spec.nodeName=$HOSTNAME" --request-timeout=5s 2>&1 | tail -n 20
if systemctl -q is-enabled etcdha 2>/dev/null; then
  echo '== etcdha'; journalctl -u etcdha -n 40 -o cat --no-pager; timeout 20 etcdha status
fi
echo '== kubelet'; journalctl -u kubelet -n 15 -o cat --no-pager
for dir in /var/log/pods/*/*/; do
  log=$dir$(ls -t "$dir" | head -n 1)
  echo "== $log"; tail -n 8 "$log" | cut -d ' ' -f 4-
done`

// diagnose logs the state of each node that is on.
func (c *cluster) diagnose() {
	for _, n := range c.nodes {
		if !n.host.IsOn() {
			c.logf("%s is off", n.name)
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute) // the context of the test has ended
		out, err := n.host.Output(ctx, "{"+diagnosis+"\n} 2>&1 | cut -c -300")
		cancel()
		if err != nil {
			out = err.Error()
		}
		c.logf("state of %s:\n%s", n.name, out)
	}
}
