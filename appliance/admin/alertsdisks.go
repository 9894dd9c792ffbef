package admin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// lowPool stands for the part of a pool that should stay free, a 50th. If less is free, people are warned. The warning
// ends only when a 25th is free (notLowPool), because free space goes up and down.
const lowPool, notLowPool = 50, 25

// poolFull is the kind of the warning that a pool is almost full.
const poolFull = "pool-full"

// littleFree tells whether people are to be warned that a pool is almost full. alarms are those of the catalog. They
// show whether people were warned already, perhaps by an earlier leader.
func littleFree(p api.Pool, alarms map[string]catalog.Alarm) bool {
	part := int64(lowPool)
	if toldOf(alarms, poolFull, p) != "" {
		part = notLowPool
	}
	return p.State == "ok" && p.Size > 0 && p.Free < p.Size/part
}

// toldOf returns the text of the alarm of this kind about a pool, without the pool's name at the beginning. It returns
// "" if there is no such alarm.
func toldOf(alarms map[string]catalog.Alarm, kind string, p api.Pool) string {
	for _, a := range alarms {
		if a.Kind != kind {
			continue
		}
		if text, ok := strings.CutPrefix(a.Text, fmt.Sprintf("pool %s of node %s ", p.Path, p.Node)); ok {
			return " " + text
		}
	}
	return ""
}

// works tells whether a pool works. A pool of which the state is not known counts as working.
func works(p api.Pool) bool { return p.State == "ok" || p.State == "unknown" }

func withoutPool(nodes []api.Node, unknown bool) (out []string) {
	for _, n := range nodes {
		if n.Role == "storage" && n.State != notJoined && len(n.Pools) == 0 && !unknown {
			out = append(out, fmt.Sprintf("node %s has no pool, so it can hold no volume: make an empty directory "+
				"on a disk of its own, then pmsapp pool add /srv/pool1 --node %s", n.Name, n.Name))
		}
	}
	return out
}

// eachPool returns a warning for each pool for which f returns a text. The warning is the name of the pool, followed
// by that text.
func eachPool(nodes []api.Node, f func(p api.Pool) string) (out []string) {
	for _, n := range nodes {
		for _, p := range n.Pools {
			if text := f(p); text != "" {
				out = append(out, fmt.Sprintf("pool %s of node %s%s", p.Path, n.Name, text))
			}
		}
	}
	return out
}

func poolsFailed(nodes []api.Node) []string {
	return eachPool(nodes, func(p api.Pool) string {
		switch {
		case works(p):
			return ""
		case p.Since.IsZero():
			return ": " + p.State
		}
		return fmt.Sprintf(": %s since %s: look at the disk (dmesg, smartctl -a); if it does not come back, "+
			"pmsapp pool remove %s %s gives its volumes other replicas", p.State, clock(p.Since), p.Node, p.Path)
	})
}

// clock returns a time in the form that warnings have.
func clock(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

// poolsFull warns of pools that are almost full. While the state of a pool is not known, for example because its node
// is starting, the previous warning stays.
func poolsFull(nodes []api.Node, alarms map[string]catalog.Alarm) []string {
	return eachPool(nodes, func(p api.Pool) string {
		if p.State == "unknown" {
			return toldOf(alarms, poolFull, p)
		}
		if !littleFree(p, alarms) {
			return ""
		}
		return fmt.Sprintf(" is almost full: %s are free", room(p.Free))
	})
}

func poolsMisplaced(nodes []api.Node) []string {
	return eachPool(nodes, func(p api.Pool) string {
		if p.Warning == "" {
			return ""
		}
		return ": " + p.Warning
	})
}

// on returns the pool and the node of a replica, as the status describes them. What the status does not have is empty.
func on(nodes []api.Node, r api.Replica) (p api.Pool, node api.Node) {
	i := slices.IndexFunc(nodes, func(n api.Node) bool { return n.Name == r.Node })
	if i < 0 {
		return p, node
	}
	node = nodes[i]
	if i = slices.IndexFunc(node.Pools, func(q api.Pool) bool { return q.Path == r.Pool }); i >= 0 {
		p = node.Pools[i]
	}
	return p, node
}

// sick returns why a replica's disk fails or hangs, or "" if it works. While no host writes, such a replica stays in
// the in-sync set.
func sick(nodes []api.Node, r api.Replica) (why string) {
	if p, _ := on(nodes, r); !p.Since.IsZero() {
		return p.State
	}
	return ""
}

// replicasMissing warns of volumes with fewer good replicas than they should have. Until the upgrade is finished, it
// is not known how many they should have. Then a volume with a single replica gets a warning if there is another
// storage node.
func replicasMissing(s api.Status) (out []string) {
	storage := 0
	for _, n := range s.Nodes {
		if len(n.Pools) > 0 {
			storage++
		}
	}
	for _, v := range s.Volumes {
		synced := 0
		for _, r := range v.Replicas {
			if r.State == "in sync" && sick(s.Nodes, r) == "" {
				synced++
			}
		}
		missing := v.Missing()
		text := fmt.Sprintf("volume %s has %d of %d replicas in sync", v.Name, synced, len(v.Replicas)+missing)
		switch {
		case v.Restored:
		case missing > 0 && len(s.NodesWithRoom(v)) > 0:
			out = append(out, fmt.Sprintf("%s: %s has room for what it lacks, and the leader makes it within two "+
				"minutes, unless replace_after is 0; pmsapp volume replica add %s does so at once", text,
				s.NodesWithRoom(v)[0], v.Name))
		case missing > 0:
			out = append(out,
				fmt.Sprintf("%s: what it lacks is made as soon as another node has room (pmsapp join, pmsapp "+
					"pool add); pmsapp volume replica remove %s --missing does without", text, v.Name))
		case synced < len(v.Replicas):
			out = append(out, text)
		case v.Wanted == 0 && len(v.Replicas) == 1 && storage > 1:
			out = append(out,
				fmt.Sprintf("volume %s has one replica, and is lost with its disk: pmsapp volume replica add %s",
					v.Name, v.Name))
		}
	}
	return out
}

func volumesWaiting(s api.Status) (out []string) {
	for _, v := range s.Volumes {
		if w := standsStill(s, v); w != "" {
			out = append(out, w)
		}
	}
	return out
}

// standsStill says why the I/O of a volume waits, or will wait as soon as a host sends any. It returns "" if the
// volume works.
func standsStill(s api.Status, v api.Volume) string {
	switch controller.State(v.State) {
	case controller.Waits, controller.NeedsForce:
		return fmt.Sprintf("volume %s is not served: %s", v.Name, v.Reason)
	}
	if v.Holding != "" {
		return fmt.Sprintf("volume %s holds its I/O: %s", v.Name, v.Holding)
	}
	if away := outOfReach(s, v); away != "" {
		return fmt.Sprintf("volume %s: its I/O will wait: %s (%s)", v.Name, health.NoReplica, away)
	}
	return ""
}

// outOfReach names the nodes and pools that have the in-sync replicas of a served volume, if none of these can be
// reached. Otherwise it returns "".
func outOfReach(s api.Status, v api.Volume) string {
	if s.Leader == "" || !v.Served {
		return ""
	}
	var away []string
	for _, r := range v.Replicas {
		if r.State != "in sync" {
			continue
		}
		switch p, node := on(s.Nodes, r); {
		case node.State == "dead":
			away = append(away, r.Node)
		case p.Path != "" && !works(p):
			away = append(away, "pool "+r.Pool+" of "+r.Node)
		default:
			return ""
		}
	}
	return strings.Join(away, ", ")
}

func leftovers(st *catalog.State, all []controller.LeftoverStatus) (out []string) {
	for _, l := range all {
		if v, ok := st.Volumes[l.Volume]; ok {
			out = append(out, fmt.Sprintf("node %s has a former replica of volume %s, which only takes space: pmsapp "+
				"volume replica add %s --node %s uses that again",
				nodeName(st, l.Node), v.Name, v.Name, nodeName(st, l.Node)))
			continue
		}
		unknown := fmt.Sprintf("node %s has a replica of volume %s, which the catalog does not know",
			nodeName(st, l.Node), l.Volume)
		if st.Base != 0 && l.Whole { // it may be newer than the backup, or deleted on purpose
			unknown += fmt.Sprintf(": pmsapp volume adopt %s --name NAME brings it back, if it is missed", l.Volume)
		}
		out = append(out, unknown)
	}
	return out
}
