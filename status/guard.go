package status

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
)

// checkGuards adds a warning if a member would bootstrap an empty cluster after the loss of its disk.
func (j *judgement) checkGuards() {
	var names []string
	for _, m := range j.Members {
		if slices.Contains(j.Unguarded, m.ID) {
			names = append(names, m.label())
		}
	}
	if len(names) == 0 || !j.InSight(j.now) {
		return
	}

	where := "on the host of " + names[0]
	if len(names) > 1 {
		where = "on each of their hosts in turn"
	}

	hint := advice.Hintf("run %s: %s", where, advice.Command("etcdha member guard"))
	if j.voterCount() == 2 {
		hint = advice.Hintf("%s\nif etcd is a static pod, add a third voter first: "+
			"the guard restarts the pod, and two voters would lose quorum", hint)
	}

	all := strings.Join(names, ", ")
	j.add(Warning, hint, "%s would start an empty cluster after the loss of a disk", all)
	j.setBrief("etcd is not guarded against an empty disk")
	j.setKind(ReasonUnguarded)
}
