package controller

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

var update = flag.Bool("update", false, "rewrite the golden scripts")

// TestGolden runs the scripts in testdata. Each line that begins in the first column is a command, and the indented
// lines after it are the effects that it had. `go test -run Golden -update` writes the effects anew; check the
// difference.
func TestGolden(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scripts", err)
	}
	for _, f := range files {
		t.Run(strings.TrimSuffix(filepath.Base(f), ".txt"), func(t *testing.T) {
			in, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			got := runScript(t, string(in))
			if *update {
				if err := os.WriteFile(f, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if d := cmp.Diff(strings.Split(string(in), "\n"), strings.Split(got, "\n")); d != "" {
				t.Error(d)
			}
		})
	}
}

// script drives a single Core by the commands of a golden file.
type script struct {
	t                                *testing.T
	w                                *world
	c                                *Core
	now                              time.Duration
	out                              strings.Builder
	props, opens, polls, cmds, votes []Effect            // not answered
	live                             map[ids.Node]uint64 // open sessions
	req                              uint64
	cuts                             map[ids.Volume]CutVolume // the newest step that each mirror was asked for
	held                             int64                    // how many bytes replicas keep for each cut
	last                             ids.ID                   // the id of the newest last state that a replica keeps
	// copies says that a proposal of BeginCopy is printed, and committed only when the script says so.
	copies bool
}

func runScript(t *testing.T, in string) string {
	s := &script{t: t, w: newWorld(), live: make(map[ids.Node]uint64), cuts: make(map[ids.Volume]CutVolume)}
	for line := range strings.Lines(in) {
		line = strings.TrimRight(line, "\n")
		if strings.HasPrefix(line, " ") {
			continue
		}
		s.out.WriteString(line + "\n")
		if f := strings.Fields(line); len(f) > 0 && !strings.HasPrefix(line, "#") {
			s.do(f[0], f[1:])
		}
	}
	return s.out.String()
}

func (s *script) step(ev Event) { s.take(s.c.Step(s.now, ev)) }

func (s *script) take(es []Effect) {
	for _, e := range es {
		if p, ok := e.(Propose); ok && !s.copies {
			if b, ok := p.P.(catalog.BeginCopy); ok { // committed at once, and not shown
				out, err := s.w.apply(b)
				defer s.step(Decided{ID: p.ID, Outcome: out, Err: err, View: s.w.view})
				continue
			}
		}
		s.out.WriteString("    " + show(e) + "\n")
		switch e := e.(type) {
		case Propose:
			switch e.P.(type) {
			case catalog.CreateVolume, catalog.DeleteVolume: // decided beside the others, by "voted"
				s.votes = append(s.votes, e)
			default:
				s.props = append(s.props, e)
			}
		case OpenSession:
			s.opens = append(s.opens, e)
		case CloseSession:
			delete(s.live, e.Node)
			s.opens = slices.DeleteFunc(s.opens, func(o Effect) bool { return o.(OpenSession).Attempt == e.Attempt })
		case Poll:
			s.polls = append(s.polls, e)
		case CutVolume:
			s.cuts[e.Volume] = e
		case Command:
			s.cmds = append(s.cmds, e)
		}
	}
}

// next returns the oldest effect that is still waiting, and removes it from the queue.
func next(s *script, q *[]Effect) Effect {
	if len(*q) == 0 {
		s.t.Fatalf("nothing waits; so far:\n%s", s.out.String())
	}
	e := (*q)[0]
	*q = (*q)[1:]
	return e
}

func (s *script) opening(n string) OpenSession {
	for i, e := range s.opens {
		if o := e.(OpenSession); o.Node == nodeID(n) {
			s.opens = slices.Delete(s.opens, i, i+1)
			return o
		}
	}
	s.t.Fatalf("no session to %s is being opened; so far:\n%s", n, s.out.String())
	return OpenSession{}
}

func (s *script) do(cmd string, a []string) {
	num := func(i int) int {
		n, err := strconv.Atoi(a[i])
		if err != nil {
			s.t.Fatal(err)
		}
		return n
	}
	switch cmd {
	case "node":
		s.w.addNode(a[0], false, a[1:]...)
	case "witness":
		s.w.addNode(a[0], true)
	case "volume":
		s.w.addVolume(a[0], a[1:]...)
	case "core":
		s.c = NewCore(Default(), nodeID(a[0]))
	case "served": // served v 5: v was last served under epoch 5, and its pools have accepted that
		tv := find(s.w.view, volumeID(a[0]))
		tv.LastServed = peer.Epoch(num(1))
		s.w.view.Epoch = max(s.w.view.Epoch, tv.LastServed)
		for _, p := range tv.Replicas {
			s.w.pool(p).accepted = peer.Accept(s.w.pool(p).accepted, tv.LastServed)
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
	case "replica": // replica v a.1 seq durable
		r := s.w.pool(place(a[1])).replica(volumeID(a[0]))
		r.Seq, r.Durable = peer.Seq(num(2)), peer.Seq(num(3))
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
			tv.Volatile = append(tv.Volatile, catalog.Volatile{Pool: poolID(p), Incarnation: r.Incarnation})
		}
	case "restarted": // restarted v a.1 N: the replica has the incarnation N now
		s.w.pool(place(a[1])).replica(volumeID(a[0])).Incarnation = ids.ID{byte(num(2))}
	case "unflushed": // the mirror ends, because its last member could not flush
		s.step(MirrorEnded{Volume: volumeID(a[0]), Epoch: s.w.view.Epoch, Err: mirror.ErrFlush})
	case "foreign":
		s.w.pool(place(a[1])).replica(volumeID(a[0])).Foreign = true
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
	// said a 1 2 -3: node a answers a ReadMap, the oldest command. Its replica has the birth 1, and has on record
	// that the replica with the birth 2 is present, and that the one with the birth 3 is absent.
	case "said":
		e := next(s, &s.cmds).(Command)
		if e.C.Kind != peer.ReadMap || e.Node != nodeID(a[0]) {
			s.t.Fatalf("%s waits", show(e))
		}
		answer := peer.Answer{Birth: ids.ID{byte(num(1))}, Known: []peer.Other{{ID: peer.ReplicaID{Birth: ids.ID{99}}}}}
		for i := range a[2:] {
			n := num(i + 2)
			answer.Known = append(answer.Known, peer.Other{ID: peer.ReplicaID{Birth: ids.ID{byte(max(n, -n))}},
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
				tv.Behind = append(tv.Behind, catalog.Behind{Pool: p.Pool, Synced: true, Epoch: tv.LastServed})
			}
		}
	case "copies":
		s.copies = true
	case "rescues": // the upgrade is finished that lets the catalog know replicas which are ahead
		s.w.view.Ahead = true
	case "lead": // lead [first]: with first, no leader has reached the node before
		s.step(Leading{View: s.w.view, IsFirst: len(a) > 0})
	case "follow":
		s.step(Following{})
	case "view":
		s.step(Changed{View: s.w.view})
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
		s.step(Changed{View: s.w.view})
	case "open":
		for _, n := range a {
			s.open(n)
		}
	case "fail":
		s.step(Failed{Attempt: s.opening(a[0]).Attempt, Err: errDown})
	case "refuse": // refuse a: the attempt to open a session fails, because nothing listens on node a
		s.step(Failed{Attempt: s.opening(a[0]).Attempt, Err: fmt.Errorf("connecting: %w", syscall.ECONNREFUSED)})
	case "lose", "outbid":
		id := nodeID(a[0])
		at := s.live[id]
		delete(s.live, id)
		err := error(peer.ErrLost)
		if cmd == "outbid" {
			err = peer.ErrEpoch
		}
		s.step(Lost{Attempt: at, Err: err})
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
		s.step(HostsAsked{Volume: volumeID(a[0]), Node: nodeID(a[1]), Without: a[2:]})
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
		s.step(MirrorSet{Volume: tv.ID, Node: nodeID(a[1]), Epoch: s.w.view.Epoch, Member: true})
		s.step(ResyncEnded{Volume: tv.ID, Node: nodeID(a[1]), Epoch: s.w.view.Epoch})
		s.step(Changed{View: s.w.view})
	case "shrunk": // the mirror's RemoveMember
		tv := find(s.w.view, volumeID(a[0]))
		if _, err := s.w.apply(catalog.RemoveMember{Epoch: s.w.view.Epoch, Volume: tv.ID, Version: tv.Version,
			Node: nodeID(a[1])}); err != nil {
			s.t.Fatal(err)
		}
		s.step(Changed{View: s.w.view})
		if len(a) < 3 { // otherwise the mirror does not learn of the removal
			s.step(MirrorSet{Volume: tv.ID, Node: nodeID(a[1]), Epoch: s.w.view.Epoch})
		}
	case "learns": // the mirror learns that its RemoveMember was applied
		s.step(MirrorSet{Volume: volumeID(a[0]), Node: nodeID(a[1]), Epoch: s.w.view.Epoch})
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
	case "spaced": // spaced 2097152: every pool has that many bytes free
		var space []Space
		for _, x := range s.space() {
			space = append(space, Space{Node: x.Node, Pool: x.Pool, Free: int64(num(0))})
		}
		s.step(Spaced{Space: space})
	case "wanted": // wanted v 2: volume v is to have 2 replicas
		s.w.view = s.w.change()
		find(s.w.view, volumeID(a[0])).Wanted = num(1)
		s.step(Changed{View: s.w.view})
	case "remove?": // remove? c: prints whether node c may be removed
		fmt.Fprintf(&s.out, "    %v\n", s.c.snapshots.mayRemoveNode(nodeID(a[0])))
	case "remove": // remove c: the removal of node c begins
		s.req++
		s.step(RemoveNode{Request: s.req, Node: nodeID(a[0])})
	case "removed": // removed c [unknown]: the removal of node c ends, perhaps with an unknown outcome
		s.step(NodeRemoved{Node: nodeID(a[0]), Decided: len(a) == 1})
	case "without": // without c: node c is not in the catalog any more
		s.w.removeNode(a[0])
		s.step(Changed{View: s.w.view})
	case "drain", "undrain": // drain b, or drain b.1
		s.w.drain(a[0], cmd == "drain")
		s.step(Changed{View: s.w.view})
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
		ks, err := s.c.Candidates(volumeID(a[0]))
		for _, k := range ks {
			fmt.Fprintf(&s.out, "    %s in sync %v fenced %v epoch %d seq %d size %d complete %v left under %d "+
				"reverted %v %s\n", name(k.Place.Pool), k.InSync, k.Fenced, k.Epoch, k.Seq,
				k.Size, k.Complete(), k.Behind.Epoch, k.Reverted, k.Why)
			if k.Restored {
				fmt.Fprintf(&s.out, "        other %v silent %v doubted by [%s] lacks %v with [%s] missing [%s]\n",
					k.Other, k.Silent, placeNames(k.DoubtedBy), k.Lacks, placeNames(k.With), placeNames(k.Missing))
			}
		}
		if err != nil {
			fmt.Fprintf(&s.out, "    %v\n", err)
		}
	case "snapshot", "unsnapshot", "cut", "uncut", "nocut", "cuts", "finished", "noted", "kept", "brought", "vague":
		s.snapshots(cmd, a)
	case "has", "full", "filling", "frees", "holds-cuts", "toolarge", "data", "runs",
		"sized", "returns":
		s.rooms(cmd, a)
	case "clones", "gold", "clone", "flatten", "flattened", "made", "refused", "filled", "erase", "unlisted":
		s.clones(cmd, a)
	case "keep": // deleted volumes go to the trash from now on
		s.w.keeps = true
	case "restore", "purge":
		s.w.untrash(volumeID(a[0]), cmd == "restore")
		s.step(Changed{View: s.w.view})
	case "servers", "leases", "wish", "servedby", "later", "replaced", "avoid", "recall", "virtual":
		s.servers(cmd, a)
	case "status":
		s.status()
	default:
		s.t.Fatalf("unknown command %q", cmd)
	}
}

func (s *script) space() (out []Space) {
	for i, n := range s.w.order {
		for k, p := range s.w.nodes[n].pools {
			out = append(out, Space{Node: n, Pool: p.id, Free: int64(100 - 10*k - i)})
		}
	}
	return out
}

func (s *script) open(n string) {
	o := s.opening(n)
	f, err := s.w.nodes[o.Node].fence(o.Epoch)
	if err != nil {
		s.step(Failed{Attempt: o.Attempt, Err: err})
		return
	}
	s.live[o.Node] = o.Attempt
	s.step(Opened{Attempt: o.Attempt, Fenced: f})
}

// wait lets time pass, with a Tick whenever Core asks for one.
func (s *script) wait(d time.Duration) {
	end := s.now + d
	for range 1000 {
		at, ok := s.c.Next()
		if !ok || at > end {
			break
		}
		if at > s.now {
			s.now = at
		}
		es := s.c.Step(s.now, Tick{})
		if len(es) > 0 {
			fmt.Fprintf(&s.out, "  at %v\n", s.now)
		}
		s.take(es)
		if nx, ok := s.c.Next(); ok && nx <= s.now {
			s.t.Fatalf("Core wants a Tick at %v, and it is %v; so far:\n%s", nx, s.now, s.out.String())
		}
	}
	s.now = end
}

func (s *script) vote() {
	e := next(s, &s.votes).(Propose)
	out, err := s.w.apply(e.P)
	s.step(Decided{ID: e.ID, Outcome: out, Err: err, View: s.w.view})
}

func (s *script) status() {
	st := s.c.Status()
	fmt.Fprintf(&s.out, "    leading %v epoch %d\n", st.Leading, st.Epoch)
	for _, v := range st.Volumes {
		fmt.Fprintf(&s.out, "    %s %s [%s] %s", name(v.Volume), v.State, placeNames(v.InSync), v.Reason)
		if v.Flatten != nil || v.FlattenErr != "" {
			fmt.Fprintf(&s.out, " (flatten %v %s)", v.Flatten != nil, v.FlattenErr)
		}
		for _, r := range v.Resyncs {
			fmt.Fprintf(&s.out, " (resync %s %s %s)", name(r.Node), r.State, r.Err)
		}
		s.out.WriteString("\n")
	}
	for _, n := range st.Nodes {
		fmt.Fprintf(&s.out, "    node %s up=%v fenced %s busy %s absent %s\n", name(n.Node), n.Reachable,
			poolNames(n.Fenced), poolNames(n.Busy), poolNames(n.Absent))
	}
	for _, l := range st.Leftovers {
		fmt.Fprintf(&s.out, "    leftover %s in %s\n", name(l.Volume), name(l.Pool))
	}
}
