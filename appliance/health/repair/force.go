package repair

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/lineage"
	"github.com/pmsapp/pmsapp/internal/twonodes"
	"github.com/pmsapp/pmsapp/replication/controller"
)

func (p *plan) forceQuorum() {
	switch {
	case p.Recovery().Procedure != "" && !p.FormsCluster:
		p.addForce()
	case p.Leading && !p.FormsCluster && !p.wasForced():
		p.end(p.NodeName(p.Leader) + " is the leader, so the cluster has quorum.")

		return
	}

	isOpening := func(v health.Volume) bool { return v.State == controller.TakingOver || v.State == controller.Opening }
	p.Forced = p.Leading && !p.FormsCluster && !slices.ContainsFunc(p.Volumes, isOpening)

	p.add(step{Title: "Serve the volumes", Done: p.Forced, Waits: "Waiting for a leader …"},
		"The node may restart, and ask you to log in again. Passwords work then.")

	if len(p.Nodes) > 2 {
		p.addRejoin()
	}
	p.addForceAll()

	s := p.end(p.NodeName(p.Leader)+" leads. Start the guests, and have them check their file systems.",
		"Start each missing node that can be repaired. Replace or remove each that is gone for good.")

	if p.State.IsQuorumForced() {
		s.Warnings = []string{
			"Changes that the survivor had missed are lost, so volumes that were deleted or purged then may be back.",
			"Hosts get no I/O until they log in again. Repositories of backups are only read until you take them over.",
		}
	}

	for _, name := range p.nodesWhere(func(n health.Node) bool { return n.State != health.Alive }) {
		s.Buttons = append(s.Buttons, button("Replace "+name+"…", "replace-node", choices{"node": name}))
	}
}

// wasForced tells whether the quorum was forced during this repair, or nodes have not returned since it was.
func (p *plan) wasForced() bool {
	id, err := ids.Parse(p.query.ID)
	_, hasSameID := p.Node(ids.Node(id)) // The node that forms a new cluster gets a new id.

	return !p.State.Votes.Excluded.IsZero() ||
		p.State.IsQuorumForced() && (len(p.formerNodes()) > 0 || err == nil && !hasSameID)
}

func (p *plan) formerNodes() []string {
	return p.nodesWhere(func(n health.Node) bool { return n.State == health.NotJoined })
}

// addForce adds the steps up to the forced quorum.
func (p *plan) addForce() {
	r := p.Recovery()

	// A survivor of an earlier forced quorum that has never rejoined is not one of this.
	survivors := p.nodesWhere(func(n health.Node) bool {
		return n.State != health.NotJoined && slices.Contains(slices.Concat(p.Survivors, r.Others), n.Name)
	})
	missing := slices.DeleteFunc(r.Missing, func(name string) bool { return slices.Contains(survivors, name) })
	start := "Start the missing nodes if you can: no data is lost, and this repair ends by itself."

	switch r.Chosen {
	case "":
		p.add(step{Title: "Start a missing node"}, start, "No survivor can force quorum. If the missing nodes are "+
			`gone for good, see "Most catalogs are lost" in the manual.`)

		return
	case p.NodeName(p.Self):
	default:
		p.add(step{Title: "Continue on " + r.Chosen}, start, "Otherwise open this guide in the web interface of "+
			r.Chosen+", which is the best survivor to begin a new cluster.", r.Caveats())

		return
	}

	p.Title = "Force quorum without " + listed(missing)
	p.Choices["id"] = p.Self.String()

	if len(survivors) > 0 {
		p.add(step{Title: "Stop the other survivors", Done: len(r.Others) == 0, Waits: "Waiting for them to stop …",
			Manual: typeOn(r.Others, r.StopCommand())},
			start, "Otherwise make sure that they are switched off, and not just unreachable. Then "+r.Chosen+
				" begins a new cluster, which "+listed(survivors)+" will rejoin with all data.", r.Caveats())
	}

	form := "force-quorum"
	if r.Procedure == twonodes.FormNewCluster {
		form = "new-cluster"
	}
	p.add(step{Title: "Force quorum", Form: form}, start,
		"Otherwise "+r.Chosen+" goes on with the replicas that it has.")
}

// noSurvivors is the choice by which an admin goes on without the survivors that do not start.
const noSurvivors = "none"

// stoppedSurvivors returns the survivors that have yet to rejoin.
func (p *plan) stoppedSurvivors() []string {
	return slices.DeleteFunc(p.formerNodes(), func(name string) bool { return !slices.Contains(p.Survivors, name) })
}

// warnOfSurvivors adds a warning to a step that accepts a loss, if a stopped survivor may have the data.
func (p *plan) warnOfSurvivors(s *step) {
	stopped := p.stoppedSurvivors()
	if len(stopped) > 0 {
		s.Warnings = append(s.Warnings, "First start "+listed(stopped)+", which survived and may have the newest "+
			`data. The guide "Force quorum" has the steps.`)
	}
}

// addRejoin adds the step for the survivors that were stopped, and for all other former nodes that run.
func (p *plan) addRejoin() {
	var awaited []string
	if p.query.Survivors != noSurvivors {
		awaited = p.stoppedSurvivors()
	}

	for _, n := range p.Former {
		if n.Presence != lineage.Silent {
			awaited = append(awaited, n.Name)
		}
	}

	waiting := slices.DeleteFunc(p.formerNodes(), func(name string) bool { return !slices.Contains(awaited, name) })

	p.add(step{Title: "Start the other survivors, and let them rejoin", Done: len(waiting) == 0, Form: "rejoin",
		Command: "pmsapp node rejoin NODE",
		Manual:  typeOn(waiting, "systemctl start pmsapp"),
		Buttons: []api.Button{button("Go on without those that do not start", "", choices{"survivors": noSurvivors})}})
}

func typeOn(nodes []string, command string) []api.ManualStep {
	return []api.ManualStep{{Text: "On " + listed(nodes) + ", type:", Commands: []string{command}}}
}

func (p *plan) forceAll() {
	p.addForceAll()
	p.end("All volumes are available.")
}

// addForceAll adds the steps for the volumes that the survivor of a forced quorum cannot serve by itself.
func (p *plan) addForceAll() {
	if len(p.Nodes) > 2 || p.State.IsQuorumForced() {
		agreed := p.volumesWhere(func(v health.Volume) bool { return v.ReplicasAgree })

		p.add(step{Title: "Force the volumes whose replicas agree", Done: len(agreed) == 0, Form: "force-all",
			Command: "pmsapp volume force --all"},
			"If all replicas of a volume answer and agree, they have all its flushed writes.")
	}

	p.addLostVolumes(p.volumesWhere(func(v health.Volume) bool { return p.Leading && !v.Served() }))
}

// addLostVolumes adds a step if there are volumes without an in-sync replica in reach.
func (p *plan) addLostVolumes(names []string) {
	if len(names) == 0 {
		return
	}

	s := p.add(step{Title: "Decide on the unavailable volumes", Command: "pmsapp volume force VOLUME"},
		"No in-sync replica of "+listed(names)+" is available. Bring its node or disk back if you can. Otherwise go "+
			"on with an older replica, or give the volume up.")
	p.warnOfSurvivors(s)

	for _, name := range names[:min(len(names), humanize.MostNamed)] {
		s.Buttons = append(s.Buttons, button("Decide on "+name+"…", "force", choices{"volume": name}))
	}
}

func (p *plan) forceReplica() {
	q := p.query
	v, _ := find(p.Volumes, func(v health.Volume) bool { return v.Name == q.Volume })
	p.choose("volume", "pick-volume", v.Name, "Force an older replica of "+v.Name)

	if v.Served() && p.OutOfReach(v) == "" {
		p.end(v.Name + " is available. If you have forced it, check the file systems on it before guests use them.")

		return
	}

	s := p.add(step{Title: "Choose the replica", Done: q.Node != "", Chosen: q.Pool + " on " + q.Node,
		Form: "pick-replica", Buttons: []api.Button{
			button("Restore a backup…", "restore", choices{"volume": v.Name}),
			button("Give the volume up…", "withdraw", choices{"volume": v.Name}),
		}},
		"If the missing node or disk can come back, bring it back instead: then nothing is lost. If no replica can be "+
			"used, restore a backup, or give the volume up.")
	p.warnOfSurvivors(s)

	p.add(step{Title: "Accept the loss", Form: "force-replica",
		Buttons: []api.Button{button("Choose another replica", "", choices{"node": "", "pool": ""})}},
		"Stop the hosts that use the volume. Make sure that the missing node cannot start where hosts reach it and "+
			"this cluster does not.")

	p.end()
}
