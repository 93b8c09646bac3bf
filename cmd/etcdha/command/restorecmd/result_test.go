package restorecmd

import (
	"encoding/json"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

func TestResultHasTheWarningsOfTheText(t *testing.T) {
	db := new(dbfile.Report)
	db.DowngradeTo, db.Alarms = "3.5.0", []dbfile.Alarm{{Type: etcdserverpb.AlarmType_NOSPACE}}
	backup := &snapshot.Backup{Manifest: &snapshot.Manifest{Kind: snapshot.KindEmergency, Missing: "7-9", Suspicious: "has no keys"}}
	var r restoreResult
	r.setContent(&source.Source{Backup: backup}, db)
	printed, err := json.Marshal(r)
	expect.NoError(t, err)
	expect.Contains(t, string(printed),
		`"emergency":true`, `"missing":"7-9"`, `"suspicious":"has no keys"`, `"alarms":["NOSPACE"]`, `"downgradeTo":"3.5.0"`)
}
