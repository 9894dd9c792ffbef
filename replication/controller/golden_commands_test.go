package controller

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// do carries out one command of a script. The commands of larger subjects are in the files world_*_test.go.
func (s *script) do(cmd string, a []string) {
	num := s.numbers(a)
	switch cmd {
	case "node":
		s.w.addNode(a[0], false, a[1:]...)
	case "witness":
		s.w.addNode(a[0], true)
	case "volume":
		s.w.addVolume(a[0], a[1:]...)
	case "core":
		s.c = NewCore(Default(), nodeID(a[0]))
	case "served": // served v 5: its first replica's node last served v, under epoch 5, which its pools have accepted
		tv := find(s.w.view, volumeID(a[0]))
		tv.LastServed, tv.ServedOn = peer.Epoch(num(1)), tv.Replicas[0].Node
		s.w.view.Epoch = max(s.w.view.Epoch, tv.LastServed)
		for _, p := range tv.Replicas {
			s.w.pool(p).accepted = peer.AddEpoch(s.w.pool(p).accepted, tv.LastServed)
			s.w.nodes[p.Node].accepted = max(s.w.nodes[p.Node].accepted, tv.LastServed)
		}
	case "accepted": // accepted a.1 3-4 6
		p := s.w.pool(place(a[0]))
		p.accepted = nil
		for _, r := range a[1:] {
			lo, hi, ok := strings.Cut(r, "-")
			if !ok {
				hi = lo
			}
			l, _ := strconv.Atoi(lo)
			h, _ := strconv.Atoi(hi)
			p.accepted = append(p.accepted, peer.EpochRange{Lo: peer.Epoch(l), Hi: peer.Epoch(h)})
		}
	case "highest":
		s.w.nodes[nodeID(a[0])].accepted = peer.Epoch(num(1))
	case "replica": // replica v a.1 seq durable [active regions]
		r := s.w.pool(place(a[1])).replica(volumeID(a[0]))
		r.Seq, r.Durable = peer.Seq(num(2)), peer.Seq(num(3))
		if len(a) > 4 {
			r.Active = num(4)
		}
	case "memory": // memory v yes|no
		s.w.view = s.w.change()
		tv := find(s.w.view, volumeID(a[0]))
		tv.Memory = a[1] == "yes"
	case "volatile": // volatile v a.1 b.1: these members acknowledge from memory, under their present incarnations
		s.w.view = s.w.change()
		tv := find(s.w.view, volumeID(a[0]))
		tv.Volatile = nil
		for _, p := range a[1:] {
			r := s.w.pool(place(p)).replica(tv.ID)
			tv.Volatile = append(tv.Volatile, catalog.VolatileMember{Pool: poolID(p), Incarnation: r.Incarnation})
		}
	case "restarted": // restarted v a.1 N: the replica has the incarnation N now
		s.w.pool(place(a[1])).replica(volumeID(a[0])).Incarnation = ids.ID{byte(num(2))}
	case "unflushed": // the mirror ends, because its last member could not flush
		s.step(MirrorEnded{Volume: volumeID(a[0]), Epoch: s.w.view.Epoch, Err: mirror.ErrFlush})
	case "foreign":
		s.w.pool(place(a[1])).replica(volumeID(a[0])).Foreign = true
	case "reshaped": // reshaped v a.1: the replica has regions of another size, so it cannot rejoin, and is recreated
		s.w.pool(place(a[1])).replica(volumeID(a[0])).Spec.Region *= 2
	case "stray":
		p := place(a[1])
		s.w.pool(p).put(peer.Spec{Volume: volumeID(a[0]), Pool: p.Pool})
	case "missing":
		s.w.pool(place(a[1])).remove(volumeID(a[0]))
	case "found":
		s.w.pool(place(a[1])).put(specOf(find(s.w.view, volumeID(a[0])), place(a[1])))
	case "forgets": // the node does not remember which pools have recorded its epoch
		s.w.nodes[nodeID(a[0])].recorded = make(map[ids.Pool]bool)
	case "busy", "free":
		s.w.pool(place(a[0])).busy = cmd == "busy"
	case "absent", "present":
		s.w.pool(place(a[0])).absent = cmd == "absent"
	case "restored": // restored v [1000]: the catalog was restored, and its epochs begin at 1000
		s.w.view = s.w.change()
		find(s.w.view, volumeID(a[0])).Foreign = true
		if len(a) > 1 {
			s.w.view.Base = peer.Epoch(num(1))
			s.w.view.Epoch = max(s.w.view.Epoch, s.w.view.Base)
		}
	case "copy": // copy v a.1 L2 2097152: the pool a.1 has a replica of lineage L2 with that size
		p := place(a[1])
		spec := specOf(find(s.w.view, volumeID(a[0])), p)
		spec.Lineage, spec.Size = lineageID(a[2]), int64(num(3))
		s.w.pool(p).put(spec)
	// said a 1 2 -3: node a answers a ReadIntents, the oldest command. Its replica has the birth 1, and has on record
	// that the replica with the birth 2 is present, and that the one with the birth 3 is absent.
	case "said":
		e := next(s, &s.cmds).(Command)
		if e.C.Kind != peer.ReadIntents || e.Node != nodeID(a[0]) {
			s.t.Fatalf("%s waits", show(e))
		}
		answer := peer.Response{Birth: ids.ID{byte(num(1))},
			Recorded: []peer.OtherReplica{{ID: peer.ReplicaID{Birth: ids.ID{99}}}}}
		for i := range a[2:] {
			n := num(i + 2)
			answer.Recorded = append(answer.Recorded,
				peer.OtherReplica{ID: peer.ReplicaID{Birth: ids.ID{byte(max(n, -n))}},
					Absent: n < 0})
		}
		s.step(CommandDone{ID: e.ID, Answer: answer})
	case "unasked": // the oldest command gets no answer
		next(s, &s.cmds)
	case "unsaid": // the oldest command fails, because its node has two replicas
		s.step(CommandDone{ID: next(s, &s.cmds).(Command).ID, Err: peer.ErrNoReplica})
	case "reborn": // reborn b d: the machine of node b comes back as node d, with the same pools
		s.w.reborn(a[0], a[1])
	case "outsync": // outsync v a: the replica on a left the in-sync set of v long ago
		tv := find(s.w.view, volumeID(a[0]))
		tv.InSync = slices.DeleteFunc(tv.InSync, func(p catalog.Place) bool { return p.Node == nodeID(a[1]) })
		for _, p := range tv.Replicas {
			if p.Node == nodeID(a[1]) {
				tv.StaleReplicas = append(tv.StaleReplicas, catalog.StaleReplica{Pool: p.Pool, Synced: true,
					Epoch: tv.LastServed})
			}
		}
	case "unnumbered": // the catalog records no NextIntentSeq, as before its version 9
		s.w.isUnnumbered = true
	case "unpooled": // unpooled b.1: the node has the pool, but the catalog does not list it
		s.w.view = s.w.change()
		s.w.view.Nodes = slices.Clone(s.w.view.Nodes)
		for i, n := range s.w.view.Nodes {
			s.w.view.Nodes[i].Pools = slices.DeleteFunc(slices.Clone(n.Pools), func(p ids.Pool) bool {
				return p == poolID(a[0])
			})
		}
	case "based": // based 3: the catalog was restored, with that epoch, and its volumes were forced
		s.w.view.Base = peer.Epoch(num(0))
	case "plain": // plain a.1: the pool is still to be encrypted
		s.w.view.UnencryptedPools = append(s.w.view.UnencryptedPools, poolID(a[0]))
	case "cloned": // cloned c v: the volume c is a clone of the snapshot gold of v
		find(s.w.view, volumeID(a[0])).Source = cloneOf(a[0], a[1]).Source
	case "copies":
		s.copies = true
	case "points":
		s.points = true
	default:
		s.happen(cmd, a)
	}
}

// happen carries out the commands that tell Core of an event, or of the outcome of what it has begun.
func (s *script) happen(cmd string, a []string) {
	num := s.numbers(a)
	switch cmd {
	case "lead": // lead [first]: with first, no leader has reached the node before
		s.step(Leading{View: s.w.view, IsFirst: len(a) > 0})
	case "follow":
		s.step(Following{})
	case "view":
		s.step(ViewChanged{View: s.w.view})
	case "commit": // commit [3]: commits the oldest proposal, or the oldest 3
		n := 1
		if len(a) > 0 {
			n = num(0)
		}
		for range n {
			e := next(s, &s.props).(Propose)
			out, err := s.w.apply(e.P)
			if err != nil {
				s.out.WriteString("    (" + err.Error() + ")\n")
			}
			s.step(Decided{ID: e.ID, Outcome: out, Err: err, View: s.w.view})
		}
	case "unknown": // the outcome of the oldest proposal is unknown, and it is never applied
		s.step(Decided{ID: next(s, &s.props).(Propose).ID, Err: catalog.ErrUnknown, View: s.w.view})
	case "late": // the oldest proposal is applied, but its outcome is unknown to the leader
		e := next(s, &s.props).(Propose)
		old := s.w.view
		if _, err := s.w.apply(e.P); err != nil {
			s.t.Fatal(err)
		}
		s.step(Decided{ID: e.ID, Err: catalog.ErrUnknown, View: old})
	case "elsewhere": // another leader takes over
		if _, err := s.w.apply(catalog.TakeOver{Node: nodeID(a[0]), Epoch: peer.Epoch(num(1))}); err != nil {
			s.t.Fatal(err)
		}
		s.step(ViewChanged{View: s.w.view})
	case "open":
		for _, n := range a {
			s.open(n)
		}
	case "fail":
		s.step(SessionFailed{Attempt: s.opening(a[0]).Attempt, Err: errDown})
	case "refuse": // refuse a: the attempt to open a session fails, because nothing listens on node a
		s.step(SessionFailed{Attempt: s.opening(a[0]).Attempt, Err: fmt.Errorf("connecting: %w", syscall.ECONNREFUSED)})
	case "lose", "outbid":
		id := nodeID(a[0])
		at := s.live[id]
		delete(s.live, id)
		err := error(peer.ErrLost)
		if cmd == "outbid" {
			err = peer.ErrEpoch
		}
		s.step(SessionLost{Attempt: at, Err: err})
	case "polled":
		p := next(s, &s.polls).(Poll)
		s.step(Polled{Attempt: p.Attempt, Fenced: s.w.nodes[p.Node].answer()})
	case "suspect":
		s.step(Suspected{Node: nodeID(a[0])})
	case "alive":
		s.step(Alive{Node: nodeID(a[0])})
	case "wait":
		d, err := time.ParseDuration(a[0])
		if err != nil {
			s.t.Fatal(err)
		}
		s.wait(d)
	case "opened":
		for _, v := range a {
			s.step(MirrorOpened{Volume: volumeID(v), Epoch: s.w.view.Epoch})
		}
	case "hosts": // the hosts that use a volume and have no session with a node
		s.step(HostsReported{Volume: volumeID(a[0]), Node: nodeID(a[1]), Without: a[2:]})
	case "drained":
		s.step(MirrorDrained{Volume: volumeID(a[0]), Epoch: s.w.view.Epoch})
	case "ended":
		s.step(MirrorEnded{Volume: volumeID(a[0]), Epoch: s.w.view.Epoch, Err: errors.New("by itself")})
	case "silent": // the leader has given up the node that serves the volume
		s.step(MirrorEnded{Volume: volumeID(a[0]), Epoch: s.w.view.Epoch, Err: peer.ErrLost})
	case "closed": // the mirror that was told to close has ended
		s.step(MirrorClosed{Volume: volumeID(a[0]), Epoch: s.w.view.Epoch})
	case "holds":
		s.step(MirrorHolds{Volume: volumeID(a[0]), Epoch: s.w.view.Epoch, Why: strings.Join(a[1:], " ")})
	case "synced": // the mirror's AddMember, then the end of the resync
		tv := find(s.w.view, volumeID(a[0]))
		if _, err := s.w.apply(catalog.AddMember{Epoch: s.w.view.Epoch, Volume: tv.ID, Version: tv.Version,
			Node: nodeID(a[1])}); err != nil {
			s.t.Fatal(err)
		}
		s.step(MemberChanged{Volume: tv.ID, Node: nodeID(a[1]), Epoch: s.w.view.Epoch, Member: true})
		s.step(ResyncEnded{Volume: tv.ID, Node: nodeID(a[1]), Epoch: s.w.view.Epoch})
		s.step(ViewChanged{View: s.w.view})
	case "shrunk": // the mirror's RemoveMember
		tv := find(s.w.view, volumeID(a[0]))
		if _, err := s.w.apply(catalog.RemoveMember{Epoch: s.w.view.Epoch, Volume: tv.ID, Version: tv.Version,
			Node: nodeID(a[1])}); err != nil {
			s.t.Fatal(err)
		}
		s.step(ViewChanged{View: s.w.view})
		if len(a) < 3 { // otherwise the mirror does not learn of the removal
			s.step(MemberChanged{Volume: tv.ID, Node: nodeID(a[1]), Epoch: s.w.view.Epoch})
		}
	case "learns": // the mirror learns that its RemoveMember was applied
		s.step(MemberChanged{Volume: volumeID(a[0]), Node: nodeID(a[1]), Epoch: s.w.view.Epoch})
	case "slow":
		s.step(MemberSlow{Volume: volumeID(a[0]), Node: nodeID(a[1]), Epoch: s.w.view.Epoch})
	case "unsynced":
		s.step(ResyncEnded{Volume: volumeID(a[0]), Node: nodeID(a[1]), Epoch: s.w.view.Epoch,
			Err: errors.New("too bad")})
	case "done", "undone":
		e := next(s, &s.cmds).(Command)
		var err error
		if cmd == "undone" {
			err = peer.ErrLost
		}
		s.step(CommandDone{ID: e.ID, Err: err})
	case "fails": // fails full|medium: the oldest command fails on the replica's disk
		err := map[string]error{"full": peer.ErrNoSpace, "medium": peer.ErrMedium}[a[0]]
		s.step(CommandDone{ID: next(s, &s.cmds).(Command).ID, Err: err})
	case "failing": // failing 16m: for that time all commands fail on their disks; only proposals are shown
		s.failFor(a[0])
	case "snapshots": // snapshots v all|none: the catalog lists as many snapshots of v as are allowed, or none
		s.fillSnapshots(volumeID(a[0]), a[1] == "all")
	case "work":
		s.work(a)
	case "uncuts": // uncuts b.1: the pool is rolled back to before its snapshot points
		delete(s.kept.of, poolID(a[0]))
	case "share": // share v: the volume holds a share
		find(s.w.view, volumeID(a[0])).Share = true
	case "voted":
		s.vote()
	case "unheard": // the oldest creation or deletion is applied, but its outcome is unknown to the leader
		e, old := next(s, &s.votes).(Propose), s.w.view
		if _, err := s.w.apply(e.P); err != nil {
			s.t.Fatal(err)
		}
		s.step(Decided{ID: e.ID, Err: catalog.ErrUnknown, View: old})
	case "unvoted": // the outcome is unknown, and it was not applied
		s.step(Decided{ID: next(s, &s.votes).(Propose).ID, Err: catalog.ErrUnknown, View: s.w.view})
	case "report": // report b 7 a b: log index 7, reaches a and b; "report b no": not electable
		r := Report{Electable: a[1] != "no"}
		if r.Electable {
			r.LastIndex = uint64(num(1))
		}
		for _, n := range a[2:] {
			r.Reaches = append(r.Reaches, nodeID(n))
		}
		s.step(Reported{Node: nodeID(a[0]), Report: r})
	case "untransferred":
		s.step(TransferFailed{Err: errors.New("no")})
	default:
		s.request(cmd, a)
	}
}

// request carries out the commands about the calls of admins, and passes on those of other subjects.
func (s *script) request(cmd string, a []string) {
	num := s.numbers(a)
	switch cmd {
	case "create": // create v2 2 [on...]: free space is 100 in x.1, 90 in x.2 ...
		s.req++
		ev := CreateVolume{Request: s.req, Replicas: num(1), Volume: catalog.Volume{
			ID: volumeID(a[0]), Lineage: lineageID("L" + a[0]), Name: a[0], Size: mib, Region: mib, Logical: 512}}
		for _, n := range a[2:] {
			ev.On = append(ev.On, nodeID(n))
		}
		ev.Space = s.space()
		s.step(ev)
	case "delete":
		s.req++
		s.step(DeleteVolume{Request: s.req, Volume: volumeID(a[0])})
	case "giveup": // an admin gives a volume up
		s.req++
		s.step(CloseUnreachable{Request: s.req, Volume: volumeID(a[0])})
	case "handover":
		s.req++
		ev := HandOver{Request: s.req}
		if len(a) > 0 {
			ev.To = nodeID(a[0])
		}
		s.step(ev)
	case "again":
		s.req++
		s.step(RestartResync{Request: s.req, Volume: volumeID(a[0]), Node: nodeID(a[1])})
	case "add": // add v c [instead]: free space as for create
		s.req++
		ev := AddReplica{Request: s.req, Volume: volumeID(a[0]), Space: s.space(), Why: catalog.WhyAsked}
		if a[1] != "-" {
			ev.Node = nodeID(a[1])
		}
		if len(a) > 2 {
			ev.Instead = nodeID(a[2])
		}
		s.step(ev)
	case "retire":
		s.req++
		s.step(RemoveReplica{Request: s.req, Volume: volumeID(a[0]), Node: nodeID(a[1]), Why: catalog.WhyAsked})
	case "spaced": // spaced 2097152 [1000]: every pool has that many bytes free, and that reserve
		var space []Space
		for _, x := range s.space() {
			space = append(space, Space{Node: x.Node, Pool: x.Pool, Free: int64(num(0)), Written: x.Written})
			if len(a) > 1 {
				space[len(space)-1].Reserved = int64(num(1))
			}
		}
		s.step(SpaceReported{Space: space})
	case "wanted": // wanted v 2: volume v is to have 2 replicas
		s.w.view = s.w.change()
		find(s.w.view, volumeID(a[0])).Wanted = num(1)
		s.step(ViewChanged{View: s.w.view})
	case "remove?": // remove? c: prints whether node c may be removed
		fmt.Fprintf(&s.out, "    %v\n", s.c.snapshots.mayRemoveNode(nodeID(a[0])))
	case "remove": // remove c: the removal of node c begins
		s.req++
		s.step(RemoveNode{Request: s.req, Node: nodeID(a[0])})
	case "removed": // removed c [unknown]: the removal of node c ends, perhaps with an unknown outcome
		s.step(NodeRemoved{Node: nodeID(a[0]), Decided: len(a) == 1})
	case "without": // without c: node c is not in the catalog any more
		s.w.removeNode(a[0])
		s.step(ViewChanged{View: s.w.view})
	case "drain", "undrain": // drain b, or drain b.1
		s.w.drain(a[0], cmd == "drain")
		s.step(ViewChanged{View: s.w.view})
	case "new-disk": // new-disk b.1: the pool is drained, and its node has a new disk for it
		s.w.drain(a[0], true)
		for i, n := range s.w.view.Nodes {
			s.w.view.Nodes[i].Replaced = n.Draining
		}
		s.step(ViewChanged{View: s.w.view})
	case "tune":
		d, err := time.ParseDuration(a[0])
		if err != nil {
			s.t.Fatal(err)
		}
		s.step(Tuned{ReplaceAfter: d})
	case "resize":
		s.req++
		s.step(ResizeVolume{Request: s.req, Volume: volumeID(a[0]), Size: int64(num(1))})
	case "grown": // carries out the oldest command, which is a Grow
		e := next(s, &s.cmds).(Command)
		rep := s.w.pool(catalog.Place{Node: e.Node, Pool: e.C.Spec.Pool}).replica(e.C.Volume)
		if rep.Spec.Lineage != e.C.Spec.Lineage { // as a node does
			s.t.Fatalf("a replica of lineage %v is to grow as one of %v", rep.Spec.Lineage, e.C.Spec.Lineage)
		}
		rep.Spec.Size = e.C.Spec.Size
		s.step(CommandDone{ID: e.ID})
	case "deleted": // carries out the oldest command, which is a Delete
		e := next(s, &s.cmds).(Command)
		for _, p := range s.w.nodes[e.Node].pools {
			if e.C.Spec.Pool.IsZero() || p.id == e.C.Spec.Pool {
				p.remove(e.C.Volume)
			}
		}
		s.step(CommandDone{ID: e.ID})
	case "force": // force v a L2 [incomplete], or force v a.1 L2
		s.req++
		ev := ForceVolume{Request: s.req, Volume: volumeID(a[0]), Node: nodeID(a[1]), Lineage: lineageID(a[2]),
			Incomplete: len(a) > 3}
		if strings.Contains(a[1], ".") {
			ev.Node, ev.Pool = place(a[1]).Node, place(a[1]).Pool
		}
		s.step(ev)
	case "bump": // bump v: the in-sync set of v gets a newer version, which Core does not know
		v := *s.w.view
		v.Volumes = slices.Clone(v.Volumes)
		s.w.view = &v
		find(s.w.view, volumeID(a[0])).Version++
	case "size": // size v 8192: sets the size of v in the catalog; its replicas keep theirs
		tv := find(s.w.view, volumeID(a[0]))
		tv.Size = int64(num(1))
	case "candidates":
		s.step(Tick{})
		ks, err := s.c.ForceCandidates(volumeID(a[0]))
		for _, k := range ks {
			fmt.Fprintf(&s.out, "    %s in sync %v fenced %v epoch %d seq %d size %d complete %v left under %d "+
				"reverted %v %s\n", name(k.Place.Pool), k.InSync, k.Fenced, k.Epoch, k.Seq,
				k.Size, k.Complete(), k.Behind.Epoch, k.Reverted, k.Why)
			if k.Restored {
				fmt.Fprintf(&s.out, "        other %v silent %v doubted by [%s] lacks %v with [%s] missing [%s]\n",
					k.OtherLineage, k.Silent, placeNames(k.DisputedBy), k.Lacks, placeNames(k.InSyncWith),
					placeNames(k.Missing))
			}
		}
		if err != nil {
			fmt.Fprintf(&s.out, "    %v\n", err)
		}
	case "snapshot", "unsnapshot", "cut", "uncut", "nocut", "latecut", "refusedcut", "cuts", "noted",
		"kept", "brought", "vague":
		s.snapshots(cmd, a)
	case "has", "full", "filling", "frees", "holds-cuts", "toolarge", "data", "runs",
		"sized", "returns", "discards":
		s.spaceCommands(cmd, a)
	case "gold", "clone", "flatten", "flattened", "made", "refused", "filled", "erase", "unlisted":
		s.clones(cmd, a)
	case "keep": // deleted volumes go to the trash from now on
		s.w.keeps = true
	case "restore", "purge":
		s.w.untrash(volumeID(a[0]), cmd == "restore")
		s.step(ViewChanged{View: s.w.view})
	case "wish", "servedby", "later", "replaced", "avoid", "recall", "virtual":
		s.servers(cmd, a)
	case "status":
		s.status()
	default:
		s.t.Fatalf("unknown command %q", cmd)
	}
}

// numbers returns a function that reads an argument as a number.
func (s *script) numbers(a []string) func(i int) int {
	return func(i int) int {
		n, err := strconv.Atoi(a[i])
		if err != nil {
			s.t.Fatal(err)
		}
		return n
	}
}
