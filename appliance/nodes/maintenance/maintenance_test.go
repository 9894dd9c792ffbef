package maintenance

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// site is a cluster that a test changes. It begins with the storage nodes a and b and the witness w. Node a leads, and
// serves a volume that has a replica and a snapshot on both. The tests are about the maintenance of b.
type site struct {
	health.Facts
	volume    catalog.Volume
	snapshot  catalog.Snapshot
	needsVote bool
}

func nodeID(name byte) ids.Node { return ids.Node{name} }

func newSite() *site {
	s := &site{State: catalog.Empty(), Leader: nodeID('a'), Leading: true, Votes: 3}
	s.State.Epoch, s.State.Leader, s.State.Window.Started = 1, s.Leader, time.Unix(1, 0)
	s.volume = catalog.Volume{ID: ids.Volume{1}, Name: "vm1", LastServed: 1}
	v := health.Volume{ID: s.volume.ID, Name: "vm1", State: controller.Serving}
	for _, name := range []byte("abw") {
		n := health.Node{ID: nodeID(name), Name: string(name), Role: health.Witness, State: health.Alive, Votes: true,
			Machine: &health.Machine{Started: time.Unix(1, 0)}}
		if p := (catalog.Place{Node: n.ID, Pool: ids.Pool{name}}); name != 'w' {
			n.Role, n.Virtual = health.Storage, &health.VirtualView{}
			n.Pools = []health.Pool{{ID: p.Pool, Node: n.ID, Path: "/p", Size: 1 << 40, Free: 1 << 39,
				State: health.PoolOK}}
			v.Replicas = append(v.Replicas, health.Replica{Place: p, State: health.InSync})
			s.volume.Replicas, s.snapshot.CompleteIn = append(s.volume.Replicas, p), append(s.snapshot.CompleteIn,
				p.Pool)
		}
		s.Nodes = append(s.Nodes, n)
	}
	s.Volumes, s.volume.InSync = []health.Volume{v}, slices.Clone(s.volume.Replicas)
	return s
}

func (s *site) facts() health.Facts {
	s.State.Volumes[s.volume.ID] = s.volume
	s.State.Exports = map[ids.Volume]catalog.Export{s.volume.ID: {Volume: s.volume.ID}}
	s.State.Snapshots = map[ids.Volume][]catalog.Snapshot{s.volume.ID: {s.snapshot}}
	return s.Facts
}

// behind takes the replica of node i out of the in-sync set.
func (s *site) behind(i int) {
	s.Volumes[0].Replicas[i].State, s.volume.InSync = health.Resyncing, slices.Delete(s.volume.InSync, i, i+1)
}

func (s *site) restarted() { s.Nodes[1].Machine.Started = time.Unix(2, 0) }

// hasWords tells whether a text contains the words. If words is empty, the text has to be empty, too.
func hasWords(text, words string) bool {
	return strings.Contains(text, words) && (text == "") == (words == "")
}

func TestRefusal(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*site)
		want   string
	}{
		"all is well":          {func(*site) {}, ""},
		"there is no witness":  {func(s *site) { s.Nodes, s.Votes = s.Nodes[:2], 2 }, ""},
		"the node is dead":     {func(s *site) { s.Nodes[1].State, s.Nodes[1].Machine = health.Dead, nil }, ""},
		"the node is behind":   {func(s *site) { s.behind(1) }, ""},
		"it is repeated":       {func(s *site) { s.State.Maintenance = nodeID('b') }, ""},
		"it is another's turn": {func(s *site) { s.State.Maintenance = nodeID('w') }, "w is in maintenance"},
		"the witness is dead":  {func(s *site) { s.Nodes[2].State = health.Dead }, "cannot count on w"},
		"gossip is late":       {func(s *site) { s.Nodes[2].Machine = nil }, "cannot count on w"},
		"a state disk is full": {func(s *site) { s.Nodes[2].Machine.Full = true }, "cannot count on w"},
		"only a witness stays": {func(s *site) { s.Nodes, s.Votes, s.Leader = s.Nodes[1:], 2, nodeID('b') },
			"no quorum"},
		"the other is behind":  {func(s *site) { s.behind(0) }, "only good copy of vm1"},
		"the other pool fails": {func(s *site) { s.Nodes[0].Pools[0].State = health.PoolFailed }, "only good copy"},
		"the next leader has no virtual address": {func(s *site) {
			s.Leader, s.Nodes[1].Virtual.Portal = nodeID('b'), "192.0.2.1:3260"
		}, "hosts would lose their storage if a led"},
	} {
		s, got := newSite(), ""
		c.change(s)
		if why := health.Readiness(s.facts(), nodeID('b'), health.Maintain).Refusals; len(why) > 0 {
			got = why[0].Text
		}
		if !hasWords(got, c.want) {
			t.Errorf("%s: %q instead of %q", name, got, c.want)
		}
	}
}

func TestShow(t *testing.T) {
	const same = "has not been restarted"
	for name, c := range map[string]struct {
		change      func(*site)
		stop, whole string
	}{
		"it is ready":  {func(*site) {}, "", same},
		"it leads":     {func(s *site) { s.Leader = nodeID('b') }, "b still leads", same},
		"a is elected": {func(s *site) { s.State.Leader = nodeID('b') }, "a has not taken over", same},
		"it serves":    {func(s *site) { s.volume.ServedBy = nodeID('b') }, "b still serves vm1", same},
		"a volume moves": {func(s *site) { s.Volumes[0].State = controller.Opening }, "vm1 is still unavailable",
			same},
		"no address yet":  {func(s *site) { s.Virtual = "192.0.2.1:3260" }, "virtual address", same},
		"its vote counts": {func(s *site) { s.needsVote = true }, "its vote", same},
		"w fails later":   {func(s *site) { s.Nodes[2].Machine = nil }, "no quorum", same},
		"a lacks a cut": {func(s *site) { s.snapshot.CompleteIn = s.snapshot.CompleteIn[1:] }, "snapshots of vm1",
			same},
		"it is away":     {func(s *site) { s.Nodes[1].Machine = nil }, "", "does not answer"},
		"it is back":     {(*site).restarted, "", ""},
		"it is resynced": {func(s *site) { s.restarted(); s.behind(1) }, "", "replica of vm1 is not in sync"},
		"its pool is gone": {func(s *site) {
			s.restarted()
			s.Nodes[1].Pools[0].State = health.PoolAbsent
		}, "", "pool /p does not work"},
		"it lacks a snapshot": {func(s *site) {
			s.restarted()
			s.snapshot.CompleteIn = s.snapshot.CompleteIn[:1]
		}, "", "lacks snapshots of vm1"},
		"nobody has a snapshot": {func(s *site) { s.restarted(); s.snapshot.CompleteIn = nil }, "", ""},
		"a follower is asked":   {func(s *site) { s.restarted(); s.Leading = false }, "no leader", "no leader"},
	} {
		s := newSite()
		s.State.Maintenance = nodeID('b')
		c.change(s)
		m := Show(s.facts(), func(ids.Node) bool { return !s.needsVote })
		if !hasWords(m.StopWaits, c.stop) || !hasWords(m.WholeWaits, c.whole) || m.MayStop != (c.stop == "") ||
			m.Whole != (c.whole == "") {
			t.Errorf("%s: %+v", name, *m)
		}
	}
	if m := Show(newSite().facts(), nil); m != nil {
		t.Errorf("without a maintenance: %+v", *m)
	}
}
