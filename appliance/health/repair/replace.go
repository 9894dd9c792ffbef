package repair

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/erasure/lastcopy"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

const keepAfterLoss = "Keep the old disks if you have given up data that only they have."

func (p *plan) replaceDisk() {
	q := p.query
	n, isKnown := p.nodeNamed(q.Node)

	// If the node was renamed or removed, nothing proves that the disk is empty.
	var pool ids.Pool
	if isKnown {
		pool = ids.Pool(p.remember(ids.ID(p.poolToReplace(n))))
	}

	chosen := ""
	if !pool.IsZero() {
		chosen = humanize.Capital(p.DiskTitle(q.Node, q.Pool)) + " of " + q.Node
	}
	p.choose("old disk", "pick-pool", chosen, "Replace a disk of "+q.Node)

	_, isThere := p.State.Nodes[n.ID].PoolWithID(pool)
	start := step{Title: "Put in the new disk, and pick it", Form: "replace-disk"}
	if n.State != health.Alive {
		start.Form, start.Warnings = "", []string{q.Node + " does not answer. Start it first."}
		start.Buttons = []api.Button{button("Replace the node…", "replace-node", choices{"node": q.Node})}
	}
	p.addReplacement(catalog.Place{Node: n.ID, Pool: pool}, isThere, start, "pool")

	p.endReplacement("The disk is replaced. You can take the old one out.", keepAfterLoss,
		"If the configuration file of "+q.Node+" names the old pool, delete it there.")
}

// poolToReplace finds the pool at the chosen path. A new pool may have the path of one that is being replaced, or of a
// dead one, so these come first.
func (p *plan) poolToReplace(n health.Node) (id ids.Pool) {
	for _, r := range p.State.Removals {
		if r.Node == n.ID && r.Replace && r.Path == p.query.Pool {
			return r.Pool
		}
	}

	for _, pool := range n.Pools {
		if pool.Path == p.query.Pool && (id.IsZero() || !pool.Works()) {
			id = pool.ID
		}
	}

	return id
}

// remember returns the id that the subject had when the repair began. The first query has none, and gets the present.
func (p *plan) remember(present ids.ID) ids.ID {
	id, err := ids.Parse(p.query.ID)
	if err != nil {
		id = present
	}

	if !id.IsZero() {
		p.Choices["id"] = id.String()
	}

	return id
}

func (p *plan) replaceNode() {
	name := p.query.Node
	named, _ := p.nodeNamed(name)
	id := ids.Node(p.remember(ids.ID(named.ID)))
	old, isThere := p.Node(id)

	if id.IsZero() {
		name = ""
	}
	p.choose("old node", "pick-node", name, "Replace "+name)

	if named.Name != "" && !isThere {
		p.endReplacement(name+" has joined again, and has taken its old place.",
			"If its old system disk leaves your control, change the keys.")

		return
	}

	by := p.successorOf(old)
	p.addJoin(old, by)

	if by.Name != "" && by.Role == health.Storage && len(by.Pools) == 0 {
		p.add(step{Title: "Give it a disk", Buttons: []api.Button{
			button("Add a disk…", "add-disk", choices{"node": by.Name})}})
	}

	p.addReplacement(catalog.Place{Node: id}, isThere, step{Title: "Start the replacement", Form: "replace-node",
		Chosen: by.Name + " takes its place."}, "node")

	p.endReplacement(name+" is replaced. Its disk still holds valid cluster keys.", keepAfterLoss).Buttons =
		[]api.Button{button("Change the keys…", "new-keys", nil)}
}

var roleNames = map[health.Role]string{health.Storage: "storage", health.Witness: "witness"}

// successorOf returns the node that takes the place of the old one, or the zero Node. A node that the cluster already
// had when the repair began counts only if an admin has named it, because the cluster may end one node smaller.
func (p *plan) successorOf(old health.Node) health.Node {
	if p.Choices["id"] == "" {
		return health.Node{}
	}

	known := cmp.Or(p.query.Known, strings.Join(p.nodesWhere(func(health.Node) bool { return true }), ","))
	role := p.query.Role // In a full cluster, the old node has to leave first.
	if old.Name != "" {
		role = roleNames[old.Role]
	}

	ordered, _ := p.State.RemovalOf(old.ID, ids.Pool{})
	by, isNamed := p.nodeNamed(cmp.Or(p.NodeName(ordered.By), p.query.By))

	if !isNamed {
		by, _ = find(p.Nodes, func(n health.Node) bool {
			return !slices.Contains(split(known), n.Name) && roleNames[n.Role] == role
		})
	}
	p.Choices["known"], p.Choices["by"], p.Choices["role"] = known, by.Name, role

	return by
}

// addJoin adds the step that waits for the successor of a node.
func (p *plan) addJoin(old, by health.Node) {
	s := p.add(step{Title: "Let the new machine join", Done: by.Name != "", Chosen: by.Name, Form: "join-token",
		Waits: "Waiting for the machine to join …"},
		"Install pmsApp there, and give it another name. A storage node needs a disk.",
		"If you have reinstalled the old machine, keep its name and address instead. Its set-up asks whether it is "+
			"that node, and then it takes its old place, without the steps below.")

	if len(p.Nodes) >= catalog.MaxNodes && len(p.formerNodes()) == 0 {
		s.Warnings = []string{"The cluster has as many nodes as are allowed, so " + old.Name +
			" has to leave before a new machine can join."}
	}

	for _, name := range p.nodesWhere(func(n health.Node) bool { return p.isNewMachine(n, old) }) {
		s.Buttons = append(s.Buttons, button(name+" is the new machine", "", choices{"by": name}))
	}

	if old.Name != "" {
		s.Text = append(s.Text, "If no further machine is to join, remove "+old.Name+" instead. The other nodes then "+
			"get its replicas, as far as they can.")
		s.Buttons = append(s.Buttons, button("Remove "+old.Name+"…", "remove-node", choices{"node": old.Name}))
	}
}

// isNewMachine tells whether n has joined since old went offline, and can take its place. After a forced quorum no node
// counts, because the survivors join with tokens, too.
func (p *plan) isNewMachine(n, old health.Node) bool {
	offline := warning.NodeOffline.Since(warning.Node(old.Name), p.State)
	if old.State != health.Dead || offline.IsZero() || n.Role != old.Role || n.State != health.Alive || n.Draining {
		return false
	}

	return slices.ContainsFunc(p.State.Events, func(e catalog.Event) bool {
		return e.Kind == string(event.JoinTokenUsed) && e.Node == n.ID && e.Time.After(offline)
	})
}

// addReplacement adds the steps that a disk and a node have in common. The parameter isThere says that the catalog
// still has the place, and start is the step that orders the replacement.
func (p *plan) addReplacement(at catalog.Place, isThere bool, start step, noun string) {
	r, isOrdered := p.State.RemovalOf(at.Node, at.Pool)

	if isThere && p.Leading {
		p.addLostVolumes(p.OnlyCopies(at.Node, at.Pool))
	}

	// The leader does not go on if more is lost than the admin has accepted, so the order has to be repeated.
	losses := slices.DeleteFunc(p.LastCopiesForGood(lastcopy.Scope{Node: at.Node, Pool: at.Pool}),
		func(c lastcopy.Copy) bool { return !c.IsAway })
	hasConsent := lastcopy.CheckConsent(p.State, noun, losses, nil) == nil

	start.Done = !isThere || ((r.Replace || !r.By.IsZero()) && !r.Keep && hasConsent)
	p.add(start)

	s := p.add(step{Title: "Copy the data, and remove the old " + noun, Done: !isThere && !isOrdered,
		Percent: p.DrainProgress[at], Form: "stop-replacement", Waits: "The data is being copied …",
		Buttons: []api.Button{{Label: "Show the tasks", View: "tasks"}}},
		"The cluster finishes this by itself, even if you close this tab.")

	for _, obstacle := range p.RemovalObstacles[at] {
		s.Warnings = append(s.Warnings, "Waiting: "+obstacle+".")
	}

	if p.State.Resync.Paused {
		s.Warnings = append(s.Warnings, "Nothing is copied while resyncs are paused. Resume them among the tasks.")
	}
}

// endReplacement adds the result. It names the volumes that are not fully protected, whatever the reason.
func (p *plan) endReplacement(text ...string) *step {
	s := p.end(text...)

	degraded := p.volumesWhere(func(v health.Volume) bool {
		isBehind := func(r health.Replica) bool { return r.State != health.InSync }

		return v.Missing() > 0 || slices.ContainsFunc(v.Replicas, isBehind)
	})
	if len(degraded) > 0 {
		s.Warnings = []string{"Too few replicas of " + listed(degraded) + " are in sync. The overview says why."}
	}

	return s
}
