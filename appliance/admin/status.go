package admin

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/events"
	"github.com/pmsapp/pmsapp/appliance/notify"
	"github.com/pmsapp/pmsapp/appliance/onepath"
	"github.com/pmsapp/pmsapp/appliance/targets"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// Status implements api.Backend. It returns what this node knows. The leader knows most.
func (b *Backend) Status(ctx context.Context) (api.Status, error) {
	s, _ := b.look(ctx)
	return s, nil
}

// look returns the same as Status, and also all warnings before similar ones are merged.
func (b *Backend) look(ctx context.Context) (api.Status, []trouble) {
	st, r := b.Cluster.State(), b.Controller.Status()
	out := api.Status{Cluster: b.Cluster.ID().String(), Answered: b.Name, Epoch: st.Epoch, Index: st.Index,
		Virtual: b.Virtual, Warnings: []string{}, Nodes: []api.Node{}, Volumes: []api.Volume{}}
	leader := b.Cluster.Led()
	if l, ok := st.Nodes[leader]; ok {
		out.Leader, out.LeaderID = l.Name, leader.String()
	}
	said := answers{pools: map[ids.Node][]api.Pool{b.Cluster.Self(): b.ownPools()},
		virtual: map[ids.Node]virtualView{b.Cluster.Self(): b.ownVirtual()},
		health:  map[ids.Node]health{b.Cluster.Self(): b.ownHealth()}}
	if b.Leading() {
		out.Bound = b.VirtualAddress != nil && b.VirtualAddress.Bound()
		var paths onepath.Paths // they are never remembered: the host may have logged in a moment ago
		var work sync.WaitGroup
		work.Go(func() { paths = b.Survey(ctx) })
		said = b.said.get(st, func() answers { return b.askAll(ctx) })
		work.Wait()
		said.stranded = strandings(st, paths)
	} else {
		out.BoundUnknown = b.Virtual != ""
	}
	out.NarrowLinks = narrowLinks(NamesIn(st, b.Node.Remembered), b.Node.Links())
	opinions, voters, promised := b.Cluster.Opinions(), b.Cluster.Voters(), b.usedSpace().promised(st, ids.Volume{})
	var strays []stray // finding them takes time, so it is done only if a pool is being emptied
	if drainsPool(st) {
		strays = findStrays(st, r, b.Controller.Candidates)
	}
	for _, c := range st.NodesByName() {
		state := string(opinions[c.ID])
		if c.ID == b.Cluster.Self() {
			state = "alive"
		} else if state == "" {
			state = "dead"
		}
		if st.IsFormer(c.ID) {
			state = notJoined
		}
		role := "storage"
		if c.Witness {
			role = "witness"
		}
		left, _ := held(st, c)
		out.Nodes = append(out.Nodes, api.Node{ID: c.ID.String(), Name: c.Name, Role: role, State: state,
			Voter:  voters[c.ID],
			Leader: c.ID == leader, Address: c.Address, Portal: c.Portal, NFS: c.NFS, API: c.API, Version: c.Release,
			Pools: poolsIn(c, said.pools, promised, strays), Drained: c.Draining, Left: left,
			Fault: said.health[c.ID].trouble()})
	}
	if st.Cluster.IsZero() {
		out.Nodes = b.remembered(opinions, voters)
	}
	states := make(map[ids.Volume]controller.VolumeStatus, len(r.Volumes))
	for _, v := range r.Volumes {
		states[v.Volume] = v
	}
	mirrors, used := b.Node.Mirrors(), b.usedSpace()
	for _, v := range st.VolumesByName() {
		out.Volumes = append(out.Volumes, b.volume(st, v, states[v.ID], mirrors[v.ID]))
	}
	all := b.troubles(st, voters, out, r, said)
	for _, a := range all {
		for i, text := range a.texts {
			a.texts[i] = events.Plain(text)
		}
	}
	out.Alerts, out.Open = alerts(all), openVolumes(st)
	lost, nfs := "", ""
	if b.Leading() {
		lost = lostWithLeader(st, b.Cluster.Self(), opinions, said.virtual)
		nfs = withoutNFS(st, b.Cluster.Self(), opinions)
	}
	out.Safety = safety(out, headline{lost: lost, nfs: nfs, paused: st.Resync.Paused, stranded: said.stranded,
		returns: b.returnsWithoutRoom(st, used, time.Now()),
		room: func(p api.Pool) string {
			return strings.TrimSpace(getRoom(st, p, used, time.Now()) + " " + inNextPool(out, p))
		}})
	for _, a := range out.Alerts {
		out.Warnings = append(out.Warnings, a.Text)
	}
	showSick(&out)
	return out, all
}

// stillMembers leaves out the nodes that were removed from the cluster. This node may have written down its list of
// nodes before, and the log of the cluster is newer. members has its members; it is empty if they are not known.
func stillMembers(all []catalog.Node, members map[ids.Node]bool) []catalog.Node {
	return slices.DeleteFunc(all, func(n catalog.Node) bool {
		_, member := members[n.ID]
		return !member && len(members) > 0
	})
}

// remembered returns the nodes as this node last knew them. It is used after a start, until a leader has told this
// node the catalog.
func (b *Backend) remembered(opinions map[ids.Node]cluster.Liveness, voters map[ids.Node]bool) []api.Node {
	out := []api.Node{}
	for _, k := range stillMembers(b.Node.Remembered(), voters) {
		role, state := "storage", string(opinions[k.ID])
		if k.Witness {
			role = "witness"
		}
		if k.ID == b.Cluster.Self() {
			state = "alive"
		} else if state == "" {
			state = "dead"
		}
		out = append(out, api.Node{ID: k.ID.String(), Name: k.Name, Role: role, State: state, Voter: voters[k.ID],
			Pools: []api.Pool{}})
	}
	return out
}

// poolsIn describes the pools that a node has in the catalog, with what the node said of them.
func poolsIn(c catalog.Node, said map[ids.Node][]api.Pool, promised map[ids.Pool]catalog.Promise,
	strays []stray) []api.Pool {
	all := []api.Pool{}
	for _, p := range c.Pools {
		q := api.Pool{ID: p.ID.String(), Node: c.Name, Path: p.Path, Size: -1, Free: -1, State: "unknown"}
		told, ok := said[c.ID]
		if i := slices.IndexFunc(told, func(t api.Pool) bool { return t.ID == q.ID }); i >= 0 {
			q = told[i]
		} else if ok {
			q.State = "absent"
		}
		q.Drained, q.Promised, q.Trash = p.Draining, promised[p.ID].All, promised[p.ID].Trash
		q.Unknown = notListed(strays, c.ID, p.ID)
		all = append(all, q)
	}
	return all
}

// volume describes a volume as the API has it. r is its state, which only the leader knows. open is nil if this node
// does not serve the volume.
func (b *Backend) volume(st *catalog.State, v catalog.Volume, r controller.VolumeStatus,
	open controller.Mirror) api.Volume {
	out := api.Volume{ID: v.ID.String(), Name: v.Name, Size: v.Visible(), State: string(r.State), Reason: r.Reason,
		Share: v.Share, Served: r.State == controller.Serving, Epoch: v.LastServed, Replicas: []api.Replica{},
		Durability: durabilityName(v), Cached: v.Memory || len(v.Volatile) > 0, Losses: v.TimesLost(),
		Restored: v.Foreign, Wanted: v.Wanted, Note: v.Note, Labels: v.Labels}
	out.Used, out.Snapshots = b.usedSpace().of(v)
	out.Scratch = v.Scratch
	out.Source, out.Flatten = sourceOf(st, v), flattening(r)
	if out.State == "" {
		out.State = string(controller.NotLeading)
	}
	if out.State == string(controller.NotLeading) && b.Cluster.Led().IsZero() {
		out.Reason = "no node leads"
	}
	var m mirror.Status
	if open != nil {
		m = open.Status()
		out.Dirty = m.Dirty
		if m.Holding {
			out.Holding = m.HoldCause
		}
	}
	if back := b.goingBack(st, v); back != "" {
		out.Holding = back
	}
	out.Reason, out.Holding = events.Plain(out.Reason), events.Plain(out.Holding)
	out.Scrub = scrubState(v, m)
	b.showServer(st, v, r, &out)
	for _, p := range v.Replicas {
		d := describe(st, p, v.InSync, r, m)
		if v.Foreign {
			d.State = "not known"
		}
		d.Leaves = leavingState(v, p)
		out.Replicas = append(out.Replicas, d)
	}
	slices.SortStableFunc(out.Replicas, func(a, b api.Replica) int { return strings.Compare(a.Node, b.Node) })
	for _, p := range v.Gone {
		out.Gone = append(out.Gone, api.Place{Node: nodeName(st, p.Node), Pool: poolPath(st, p)})
	}
	if e, ok := st.Exports[v.ID]; ok {
		l := b.lun(st, v, e)
		out.LUN = &l
	}
	for _, m := range st.Maps[v.ID] {
		out.Maps = append(out.Maps, b.lunMap(st, v.ID, m))
	}
	return out
}

// describe says where a replica is, and in which state.
func describe(st *catalog.State, p catalog.Place, inSync []catalog.Place, r controller.VolumeStatus,
	m mirror.Status) api.Replica {
	out := api.Replica{Node: nodeName(st, p.Node), Pool: poolPath(st, p), State: "stale", Seconds: -1}
	if slices.Contains(inSync, p) {
		out.State = "in sync"
		for _, x := range r.Missed {
			if x.Node == p.Node {
				if out.Missed = x.Snapshots; x.Left >= 0 {
					out.MissedLeft = &x.Left
				}
			}
		}
		return out
	}
	for _, s := range r.Resyncs {
		if s.Node == p.Node {
			out.State, out.Error, out.Done, out.Total, out.Seconds = s.State, events.Plain(s.Err), s.Done,
				s.Total, float64(s.ETASeconds)
		}
	}
	if s := m.Resync; s != nil && s.Node == p.Node {
		out.State, out.Done, out.Total, out.Copied, out.Seconds = "resync", s.Done, s.Total, s.Copied, s.ETA
	}
	if st.Resync.Paused {
		out.Seconds = -1 // nobody knows when a paused resync ends
	}
	return out
}

// poolPath returns the path of the pool at a place, or its id if the catalog does not know the pool.
func poolPath(st *catalog.State, p catalog.Place) string {
	for _, q := range st.Nodes[p.Node].Pools {
		if q.ID == p.Pool {
			return q.Path
		}
	}
	return p.Pool.String()
}

func nodeName(st *catalog.State, id ids.Node) string {
	if id.IsZero() {
		return ""
	}
	if c, ok := st.Nodes[id]; ok {
		return c.Name
	}
	return id.String()
}

// lun describes the export of a volume.
func (b *Backend) lun(st *catalog.State, v catalog.Volume, e catalog.Export) api.LUN {
	l := api.LUN{Volume: v.Name, Target: targets.TargetName(v.Name), Number: e.LUN, Initiators: e.Initiators,
		CHAPUser: e.CHAPUser, Paths: pathsOf(e.Paths), Addresses: addressesOf(e.From), ReadOnly: e.ReadOnly}
	if l.Initiators == nil {
		l.Initiators = []string{}
	}
	l.Portals = b.portals(st)
	return l
}

// portals returns the portals at which hosts log in, the virtual one first.
func (b *Backend) portals(st *catalog.State) (all []string) {
	if b.Virtual != "" {
		all = append(all, b.Virtual)
	}
	for _, c := range st.NodesByName() {
		if !c.Witness && c.Portal != "" {
			all = append(all, c.Portal)
		}
	}
	return all
}

// notJoined is the state of a node that is known only from a backup of the catalog, and has not joined since.
const notJoined = "not joined"

// Events implements api.Backend.
func (b *Backend) Events(_ context.Context, after uint64, limit int) ([]api.Event, error) {
	st := b.Cluster.State()
	var out []api.Event
	for _, e := range st.Events {
		if e.Index <= after {
			continue
		}
		ev := api.Event{Index: e.Index, Time: e.Time, Kind: e.Kind, Level: notify.LevelOf(e).String(),
			Node: nodeName(st, e.Node), Text: e.Text}
		if !e.Volume.IsZero() {
			ev.Volume = cmp.Or(events.VolumeName(st, e.Volume), e.Volume.String())
		}
		out = append(out, ev)
	}
	return out[max(0, len(out)-limit):], nil
}
