package drill

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// These are the kinds of failures.
const (
	Process  = "process"   // the leader's process is killed, and restarted by its service manager
	Hang     = "hang"      // the leader's process is stopped for a while, and then goes on
	HandOver = "hand-over" // the leader hands over in order
	Link     = "link"      // the leader's network is cut off; this can only be done by hand
)

// Known returns why a drill of this kind cannot be carried out, with what to do instead. why is "" if it can.
func Known(kind string) (why, hint string) {
	switch kind {
	case Process, Hang, HandOver:
		return "", ""
	case Link:
		return "a node that cuts its own link could not be told to mend it",
			"pull the cable of the leader, or switch its port off, while pmsapp drill --by-hand measures"
	}
	return fmt.Sprintf("there is no drill %.40q", kind), "there are process, hang, link and hand-over"
}

// Refusals returns the reasons why hosts would suffer if the leader failed now, each with what to do. managed says
// whether a service manager would restart the leader's process.
func Refusals(kind string, s api.Status, managed bool) (out []string) {
	refuse := func(format string, a ...any) { out = append(out, fmt.Sprintf(format, a...)) }
	voters, there, heirs := 0, 0, 0
	for _, n := range s.Nodes {
		if !n.Voter {
			continue
		}
		voters++
		if n.State != api.NodeAlive {
			refuse("node %s does not answer: start it first", n.Name)
		} else if n.Name != s.Leader {
			there++
			if n.Role != api.RoleWitness {
				heirs++
			}
		}
	}
	switch {
	case s.Leader == "":
		refuse("no node leads")
	case heirs == 0:
		refuse("no other storage node could take over")
	case there < voters/2+1 && kind != HandOver:
		refuse("without %s there would be no quorum, and nobody could take over: add a witness (pmsapp join --witness)",
			s.Leader)
	}
	if kind == Process && !managed {
		refuse("no service manager would start pmsapp on %s again: run it as a service (docs/pmsapp.service)", s.Leader)
	}
	for _, v := range s.Volumes {
		synced := 0
		for _, r := range v.Replicas {
			if r.State == api.ReplicaInSync {
				synced++
			}
		}
		elsewhere := slices.ContainsFunc(v.Replicas, func(r api.Replica) bool {
			return r.State == api.ReplicaInSync && r.Node != s.Leader
		})
		switch {
		case !v.Served:
			refuse("volume %s is not served: pmsapp volume show %s tells why", v.Name, v.Name)
		case synced < max(len(v.Replicas), v.Wanted):
			refuse("volume %s has %d of %d replicas in sync: wait for its resync (pmsapp cluster wait)", v.Name, synced,
				max(len(v.Replicas), v.Wanted))
		case !elsewhere && kind != HandOver:
			refuse("volume %s has its only replica on %s, and its hosts would wait for that: add another (pmsapp "+
				"volume replica add %s)", v.Name, s.Leader, v.Name)
		}
	}
	return out
}
