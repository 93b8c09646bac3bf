package membership

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/installer"
)

const disarmAlarms advice.Command = "etcdha alarm disarm"

// findAlarms returns a finding for each alarm.
func findAlarms(o *Observation) []Finding {
	var found []Finding
	for _, a := range o.Alarms {
		f := o.explainAlarm(a)
		o.postponeWithoutQuorum(&f)
		if !slices.ContainsFunc(found, func(other Finding) bool { return other.Text == f.Text }) {
			found = append(found, f)
		}
	}
	return found
}

// Outlived reports whether the cause of an alarm is gone.
//
// The cause of a NOSPACE alarm is gone when the member that the alarm names has been removed. A CORRUPT alarm may name the
// wrong member, so its cause is gone only when [AgreeHash] has found the same data on all voters.
func (o *Observation) Outlived(a Alarm) bool {
	if a.Type == Corrupt {
		return o.allAgree()
	}
	return o.member(a.MemberID) == nil
}

// AlarmFinding explains what an alarm prevents and how to end it.
func (o *Observation) AlarmFinding(a Alarm) Finding {
	f := o.explainAlarm(a)
	o.leaveToInstaller(&f)
	return f
}

func (o *Observation) explainAlarm(a Alarm) Finding {
	if a.Type == Corrupt {
		return o.corruptFinding(a)
	}

	label := o.Label(a.MemberID)
	f := Finding{Severity: Critical, Code: finding.AlarmPrefix + strings.ToLower(string(a.Type)), Member: label}
	switch {
	case o.Outlived(a):
		f.Text = fmt.Sprintf("the %s alarm raised by removed member %s is still blocking writes", a.Type, label)
		f.setCommand(disarmAlarms)
	case a.Type == NoSpace && o.hasSpace(a):
		s := o.Member(a.MemberID).Status
		f.Text = fmt.Sprintf("the db on %s is below its quota again (%s of %s), but the cluster accepts no writes until the alarm is disarmed",
			label, humanize.IBytes(uint64(s.DBSize)), humanize.IBytes(uint64(s.DBSizeQuota)))
		f.setCommand(disarmAlarms)
	case a.Type == NoSpace:
		f.Text = fmt.Sprintf("the db on %s has reached its quota: the cluster accepts no writes", label)
		freeAndDisarm := advice.Commandf("%s && %s", installer.FreeSpace, disarmAlarms)
		f.Remedy = advice.Hintf("%s\n%s%s", freeAndDisarm, o.commands.StillFull(), o.commands.NeverCompacted())
	default:
		f.Text = fmt.Sprintf("%s has raised the alarm %s", label, a.Type)
		f.Remedy = o.logAdvice()
	}
	return f
}

// fullShare is the fraction of the quota at which a db is considered full. Above it, the next writes would raise the
// NOSPACE alarm again.
const fullShare = 0.95

// Full reports whether the db is almost at its quota. Before etcd 3.6, the status does not contain the
// quota; if it is unknown, Full returns false.
func (s *Status) Full() bool {
	return s.DBSizeQuota > 0 && float64(s.DBSize) >= fullShare*float64(s.DBSizeQuota)
}

// hasSpace reports whether the member of a NOSPACE alarm has free space again.
func (o *Observation) hasSpace(a Alarm) bool {
	m := o.member(a.MemberID)
	if m == nil || m.Status == nil {
		return false
	}
	return m.Status.DBSizeQuota > 0 && !m.Status.Full()
}
