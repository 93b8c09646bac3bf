package s3test

import (
	"context"
	"fmt"
	"os/exec"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const (
	cephClusterID = "00000000-0000-4000-8000-000000000001"
	cephOSDID     = "00000000-0000-4000-8000-000000000002"
)

// cephConfig takes a directory and the addresses of the monitor and the gateway. The OSD finds free ports by itself.
const cephConfig = `[global]
fsid = ` + cephClusterID + `
mon_host = %[2]s
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
ms_mon_client_mode = crc
admin_socket = ""
run_dir = %[1]s
crash_dir = %[1]s
log_to_file = false
mon_cluster_log_to_file = false
mon_data = %[1]s/mon
mon_data_avail_crit = 0
osd_data = %[1]s/osd
osd_objectstore = memstore
memstore_device_bytes = 4G
osd_pool_default_size = 1
osd_pool_default_pg_num = 4
osd_crush_chooseleaf_type = 0
rgw_data = %[1]s
rgw_frontends = beast ssl_endpoint=%[3]s ssl_certificate=%[1]s/` + certFile + ` ssl_private_key=%[1]s/` + keyFile + ` tcp_nodelay=1
rgw_thread_pool_size = 32
[osd]
public_addr = 127.0.0.1
cluster_addr = 127.0.0.1
`

// StartCeph runs a monitor, an OSD in memory and the RADOS gateway, with the programs in PATH. It starts no manager, which is
// the part of Ceph that has telemetry.
func StartCeph(t testing.TB) *Server {
	t.Helper()
	need.Installed(t, "test-ceph", "ceph-mon", "ceph-osd", "radosgw")
	s, monitor := newServer(t), "v2:127.0.0.1:"+freePort(t)
	config := "CEPH_CONF=" + s.write(t, "ceph.conf", fmt.Sprintf(cephConfig, s.ca.Dir, monitor, s.address()))

	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	prepare := func(name string, args ...string) {
		cmd := exec.CommandContext(ctx, name, args...)
		cmd.Env = []string{config}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s%s", name, err, out, s.log)
		}
	}

	s.dir(t, "osd")
	prepare("monmaptool", "--create", "--fsid", cephClusterID, "--addv", "a", "["+monitor+"]", s.file("monmap"))
	prepare("ceph-mon", "--mkfs", "-i", "a", "--monmap", s.file("monmap"))
	s.run(t, exec.Command("ceph-mon", "-f", "-i", "a"), config)

	prepare("ceph", "osd", "new", cephOSDID)
	prepare("ceph-osd", "--mkfs", "-i", "0", "--osd-uuid", cephOSDID)
	s.run(t, exec.Command("ceph-osd", "-f", "-i", "0"), config)

	prepare("radosgw-admin", "user", "create", "--uid=root", "--display-name=root", "--access-key="+s.AccessKey, "--secret="+s.SecretKey)
	s.run(t, exec.Command("radosgw", "-f"), config)
	s.waitUntil(t, s.stores)
	return s
}
