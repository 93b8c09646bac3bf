//go:build linux

package nodes

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/pasted"
)

const (
	statefulSetPage = "statefulset.md"
	inDaemonPod     = "kubectl -n db exec deployment/etcdha -- /etcdha "
)

// TestStatefulSet runs the blocks of statefulset.md. Its etcd has a root password, and all pods run without root in a restricted namespace.
func TestStatefulSet(t *testing.T) {
	t.Parallel()
	need.Built(t, "coredns")

	c := newCluster(t, 1)
	cp1 := c.node("cp1")
	cp1.loadImage()
	cp1.serveS3()
	cp1.serveClusterDNS()

	s := &statefulSet{operator: operator{cp1, "statefulset"}, password: "first-password"}
	s.deploy()

	s.schedulesBackups()
	s.replacesAPod()
	s.restoresABackup()
	s.restoresAFileWithoutClaims()
	s.runsAsCronJob()
	c.staysInside(cp1)
}

// pastes runs a block of the page as a person does, and returns all that it has printed.
func (s *statefulSet) pastes(block string) (string, error) {
	r := s.run("mkdir -p " + s.dir + "; cd " + s.dir + "; exec 2>&1\n" + pasted.Script(placeholders.Replace(block)))
	return r.stdout, r.err()
}

// mustPaste is like pastes, but ends the test if the block fails.
func (s *statefulSet) mustPaste(block string) string {
	s.t.Helper()
	printed, err := s.pastes(block)
	expect.NoError(s.t, err)
	return printed
}

// mustStop checks that a block fails, and prints the reason.
func (s *statefulSet) mustStop(block, reason string) {
	s.t.Helper()
	printed, err := s.pastes(block)
	if err == nil {
		s.t.Fatalf("the block has succeeded, want a failure:\n%s\n%s", block, printed)
	}
	if !strings.Contains(printed, reason) {
		s.t.Fatalf("the block has failed without %q:\n%s\n%s", reason, block, printed)
	}
}

// replaced replaces a text that the page must have.
func (s *statefulSet) replaced(block, old, text string) string {
	s.t.Helper()
	if !strings.Contains(block, old) {
		s.t.Fatalf("the block lacks %q:\n%s", old, block)
	}
	return strings.ReplaceAll(block, old, text)
}

// s3Settings returns the query of a URL for the server of serveS3.
func (s *statefulSet) s3Settings() string {
	return "region=us-east-1&endpoint=http://" + s.address + ":9000&path-style=true"
}

func (s *statefulSet) schedulesBackups() {
	s.t.Helper()
	const heading = "Schedule backups"
	config := blocksIn(s.t, statefulSetPage, heading, "yaml")[0]
	s.write(s.dir+"/etcdha.yaml", s.replaced(config, "region=eu-central-1", s.s3Settings()))
	s.write(s.dir+"/s3.env", fmt.Sprintf("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%[1]s\n", s3Key))

	steps := blocks(s.t, statefulSetPage, heading)
	s.mustPaste(steps[0])
	manual.Shows(s.t, "docs/"+statefulSetPage, inDaemonPod+"member status", s.mustPaste(steps[1]))

	s.cluster.until("the daemon has taken an encrypted backup", func() error {
		return s.prints("ls /var/lib/s3/backups/etcd/production/*/snapshots/*/db.zst.age && " + inDaemonPod + "snapshot verify latest")
	})
	s.sees(inDaemonPod+"daemon --once rehearse", "restored and compared")
}

// replacesAPod empties the volume of etcd-2, and replaces the pod while a client writes.
func (s *statefulSet) replacesAPod() {
	s.t.Helper()
	steps := blocks(s.t, statefulSetPage, "Replace a pod that has lost its volume")
	const (
		getSpec = "kubectl -n db get statefulset etcd -o jsonpath='{.spec.template} {.spec.updateStrategy.type}'"
		getRuns = "kubectl -n db get pods etcd-0 etcd-1 -o jsonpath='{.items[*].status.containerStatuses[*].state}'"
	)
	spec, runs := s.types(getSpec), s.types(getRuns)

	s.types("rm -r " + s.volumeOf("etcd-2") + "/member; kubectl -n db delete pod etcd-2")
	s.cluster.until("etcd-2 exits on its empty volume", func() error {
		return s.prints("kubectl -n db logs etcd-2", "has already been bootstrapped")
	})
	stopWriting := s.startWriting("etcd-0", "etcd-1")

	s.mustStop(s.replaced(steps[0], "pod=etcd-2", "pod=etcd-1"), "2 voters would be left with 1 healthy")
	s.replacesMember(steps[0])
	if got := s.types(getRuns); got != runs {
		s.t.Errorf("a healthy pod has restarted during the replacement: got %s, want %s", got, runs)
	}
	s.mustPaste(steps[1])
	s.sees(inDaemonPod+"member status", "3 voters, 3 healthy")

	acknowledged := stopWriting()
	for _, pod := range etcdPods {
		keys := strings.Fields(s.types(s.etcdctl(pod) + "get --prefix /app/written/ --keys-only"))
		lost := slices.DeleteFunc(slices.Clone(acknowledged), func(key string) bool { return slices.Contains(keys, key) })
		if len(lost) > 0 {
			s.t.Errorf("%s lacks acknowledged writes: %v", pod, lost)
		}
	}
	if diff := cmp.Diff(s.replaced(spec, `"new"`, `"existing"`), s.types(getSpec)); diff != "" {
		s.t.Errorf("the StatefulSet has changed in more than the cluster state:\n%s", diff)
	}
}

// replacesMember pastes the block that replaces the member. With an old etcd, it repeats the last line as the page says.
func (s *statefulSet) replacesMember(block string) {
	s.t.Helper()
	if s.cluster.lab.Version().Etcd != "etcd3510" {
		s.mustPaste(block)
		return
	}

	s.mustStop(block, "can forget a promotion")
	lines := strings.Split(strings.TrimSpace(block), "\n")
	variables, last := strings.Join(lines[:2], "\n"), lines[len(lines)-1]
	s.mustPaste(variables + "\n" + last + " --force-unsafe 'old etcd'")
}

// restoresABackup undoes a deletion, a write and a change of root's password. The volumes still have their data.
func (s *statefulSet) restoresABackup() {
	s.t.Helper()
	want := s.content("etcd-0")
	id := regexp.MustCompile(`\d{8}T\d{6}Z-r\d+-\w{4}`).FindString(s.types(inDaemonPod + "snapshot save"))
	if id == "" {
		s.t.Fatal("snapshot save has printed no id")
	}

	etcdctl := s.etcdctl("etcd-0")
	s.types(etcdctl + "del --prefix /app/; " + etcdctl + "put /app/later value")
	s.types("echo second-password | " + etcdctl + "user passwd root --interactive=false")

	s.types("kubectl -n db scale statefulset etcd --replicas=0; kubectl -n db set env statefulset/etcd ETCD_INITIAL_CLUSTER_STATE=new")
	s.restores(id, "monday", want)
	for _, pod := range etcdPods {
		s.types("ls " + s.volumeOf(pod) + "/member.*/snap/db")
	}
}

// restoresAFileWithoutClaims restores a file of etcdctl after all claims were deleted. The first attempt names a missing backup.
func (s *statefulSet) restoresAFileWithoutClaims() {
	s.t.Helper()
	etcdctl := s.etcdctl("etcd-0")
	s.types(etcdctl + "put /app/only-in-the-file value; " + etcdctl + "snapshot save snapshot.db")
	want := s.content("etcd-0")
	s.types(fmt.Sprintf("curl -sS --fail --aws-sigv4 aws:amz:us-east-1:s3 --user %s:%[1]s -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD'"+
		" --upload-file snapshot.db http://%s:9000/backups/snapshot.db", s3Key, s.address))

	s.types("kubectl -n db scale statefulset etcd --replicas=0; kubectl -n db delete pvc --all")
	s.mustPaste(blocks(s.t, statefulSetPage, "If claims are gone")[0])

	steps := blocks(s.t, statefulSetPage, "Restore all pods")
	s.writesJob("20200101T000000Z-r1-0000", "tuesday")
	s.mustStop(steps[1], "no backup")
	s.mustStop(steps[2], "restore-etcd-0")
	s.sees("kubectl -n db get pods -l app=etcd", "No resources found")

	s.restores("s3://backups/snapshot.db?"+s.s3Settings(), "tuesday", want)
}

func (s *statefulSet) writesJob(backup, restoreID string) {
	s.t.Helper()
	job := placeholders.Replace(blocksIn(s.t, statefulSetPage, "Restore all pods", "yaml")[0])
	s.write(s.dir+"/restore.yaml", s.replaced(s.replaced(job, "BACKUP", backup), "monday", restoreID))
}

// restores follows the five steps of the page, and checks that every member has the wanted content.
func (s *statefulSet) restores(backup, restoreID, want string) {
	s.t.Helper()
	steps := blocks(s.t, statefulSetPage, "Restore all pods")
	s.sees(steps[0], "REHEARSED")
	s.writesJob(backup, restoreID)

	logs := s.mustPaste(steps[1])
	ids := regexp.MustCompile(`of cluster \w+`).FindAllString(logs, -1)
	if len(ids) != len(etcdPods) || len(slices.Compact(ids)) != 1 {
		s.t.Fatalf("the logs do not show the same cluster id for each pod:\n%s", logs)
	}

	s.mustPaste(steps[2])
	checked := s.mustPaste(s.replaced(steps[3], "BACKUP", backup))
	s.t.Log(checked)
	manual.Shows(s.t, "docs/"+statefulSetPage, inDaemonPod+"restore check", checked)

	for _, pod := range etcdPods {
		if diff := cmp.Diff(want, s.content(pod)); diff != "" {
			s.t.Errorf("%s differs from %s:\n%s", pod, backup, diff)
		}
	}
	s.sees("kubectl -n db set env statefulset/etcd --list", "ETCD_INITIAL_CLUSTER_STATE=existing")
	s.sees(s.etcdctl("etcd-0")+"auth status", "Authentication Status: true")
	s.mustStop(s.etcdctl("etcd-0")+"get /app/1 --rev 1000", "required revision has been compacted")
}

// runsAsCronJob replaces the daemon with CronJobs from the same file.
func (s *statefulSet) runsAsCronJob() {
	s.t.Helper()
	s.types(`kubectl -n db delete deployment etcdha --cascade=foreground
etcdha cronjob manifest --config etcdha.yaml --image IMAGE -n db --credentials-secret etcdha-store | kubectl apply -f -
kubectl -n db create job --from=cronjob/etcdha-production-snapshot first-backup
kubectl -n db wait --for=condition=Complete --timeout=5m job/first-backup`)
	s.sees("kubectl -n db logs job/first-backup", "verified")
}
