//go:build linux

package nodes

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// clientPause is the time between the end of a client's write and its next one.
const clientPause = 300 * time.Millisecond

// clientScript counts in one key, and lists the numbers that etcd has acknowledged. It looks the member up again after an error,
// because a life may give it another address.
const clientScript = `n=0
while sleep %g; do
  n=$((n + 1))
  url=${url:-$(own-url)}
  if url=$url own-etcdctl %s --command-timeout=2s put /counter $n; then echo $n >>/var/tmp/acknowledged; else url=; fi
done`

// startClient starts a client on the first host, which writes until [form.stopClient].
func (f *form) startClient() {
	first := f.members[0]
	first.write("/var/tmp/client", fmt.Sprintf(clientScript, clientPause.Seconds(), f.userFlag()))
	first.must("systemd-run --unit=client --property=StandardOutput=null sh /var/tmp/client")
	first.eventually("test -s /var/tmp/acknowledged")
}

// stopClient returns the numbers that etcd has acknowledged.
func (f *form) stopClient() (acknowledged []int) {
	for word := range strings.FieldsSeq(f.members[0].must("systemctl stop client; cat /var/tmp/acknowledged")) {
		acknowledged = append(acknowledged, f.number(word))
	}
	return acknowledged
}

func (f *form) number(text string) int {
	n, err := strconv.Atoi(strings.TrimSpace(text))
	expect.NoError(f.t, err)
	return n
}

// expectLastWrites checks that no more writes are lost than the client makes in two intervals of the capture.
func (f *form) expectLastWrites(acknowledged []int) {
	f.t.Helper()
	restored := f.number(f.etcdctl(f.members[0], "get /counter --print-value-only"))
	kept, _ := slices.BinarySearch(acknowledged, restored+1)
	lost := len(acknowledged) - kept
	f.t.Logf("%d of %d acknowledged writes are lost", lost, len(acknowledged))

	if limit := int(2 * changelog.DefaultInterval / clientPause); lost > limit {
		f.t.Errorf("the last %d writes are lost, want at most %d:\n%s", lost, limit, f.daemonLogs())
	}
}

func (f *form) daemonLogs() (all string) {
	for _, n := range f.nodes {
		all += n.run("journalctl -u etcdha -n 40 -o short-precise").stdout
	}
	return all
}
