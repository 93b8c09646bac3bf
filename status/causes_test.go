package status_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

func TestUnfinishedWorkDoesNotHideAnotherDeadMember(t *testing.T) {
	c := statustest.In("store new", "production")
	c.Findings = []status.Finding{
		{Severity: "warning", Code: finding.MemberDown, Member: "m2", Text: "m2 does not answer"},
		{Severity: "warning", Code: finding.ChangeUnfinished, Involves: "m3,m4", Text: "a change has not finished"},
	}

	v := status.Judge(c, statustest.Now)
	if !strings.Contains(v.Headline, "m2") {
		t.Errorf("the headline is %q", v.Headline)
	}
	if work := v.Causes[0]; work.Kind != finding.ChangeUnfinished || !strings.Contains(strings.Join(work.Details, "\n"), "m2") {
		t.Errorf("the first cause is %+v", work)
	}
}

func TestStoresThatFailAfterARecoveryAreTheOnlyCause(t *testing.T) {
	c := statustest.In("created again", "production")
	for i := range c.Stores {
		c.Stores[i].Err = "connection refused"
	}

	v := status.Judge(c, statustest.Now)
	if len(v.Causes) != 1 || !strings.HasPrefix(v.Headline, "no store can be read") {
		t.Errorf("the causes are %+v", v.Causes)
	}
}

func TestOneFailedStoreMayHaveTheFirstBackupAfterARecovery(t *testing.T) {
	c := statustest.In("created again", "production")
	c.Stores[0].Err = "connection refused"

	v := status.Judge(c, statustest.Now)
	if len(v.Causes) != 1 || !strings.Contains(v.Headline, c.Stores[0].Name) {
		t.Errorf("the causes are %+v", v.Causes)
	}
}

func TestMissingBackupsInADirectoryLeadToTheActiveHost(t *testing.T) {
	c := statustest.In("created again", "production")
	c.Active, c.Here = "cp2", false
	c.Daemons = status.Daemons{{Name: "cp1", Host: "cp1"}, {Name: "cp2", Host: "cp2"}}
	c.Stores[1].Disk.Free = 1 << 40

	if hint := status.Judge(c, statustest.Now).Causes[0].Hint; strings.Contains(hint.Text, "cp2") {
		t.Errorf("with a bucket, the hint is %q", hint)
	}

	c.Stores = c.Stores[1:]
	if hint := status.Judge(c, statustest.Now).Causes[0].Hint; !strings.Contains(hint.Text, "cp2") {
		t.Errorf("with only a directory, the hint is %q", hint)
	}
}

func TestAFullDBLeadsToTheRemedyOfTheInstaller(t *testing.T) {
	c := statustest.In("store new", "production")
	c.Members[0].DBSize = c.Members[0].Quota
	c.Remedies.NearQuota = advice.Prose("edit the configuration of k3s")

	reasons := status.Judge(c, statustest.Now).Reasons
	if !slices.ContainsFunc(reasons, func(r status.Reason) bool { return r.Hint.Text == c.Remedies.NearQuota.Text }) {
		t.Errorf("the reasons are %+v", reasons)
	}
}

func TestAnExpiredCertificateLeadsToTheRemedyOfTheInstaller(t *testing.T) {
	c := statustest.In("store new", "production")
	c.Certificates = []status.Certificate{{Name: "client", Expires: statustest.Now.AddDate(0, 0, -1)}}
	c.Remedies.Renew = advice.Prose("run the playbook of Kubespray")

	if hint := status.Judge(c, statustest.Now).MainCause().Hint; !strings.HasPrefix(hint.Text, c.Remedies.Renew.Text) {
		t.Errorf("the hint is %q", hint)
	}
}
