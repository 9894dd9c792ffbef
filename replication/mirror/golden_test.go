package mirror

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

var update = flag.Bool("update", false, "write the present effects into the golden scripts")

// TestGolden runs the scripts in testdata. A script has blocks of commands, then "----", and then the effects of the
// commands. Nodes are single letters. Calls are c1, c2 and so on, in the order in which they are sent. Requests have
// the names that the script gives them. Offsets and lengths are in bytes, or with k or m.
//
//	open self=A members=A,B [version=1] [hold=30s] [cool=5s] [size=1m] [window=64k] [look=128k]
//	   [copies=4] [memory=yes] [volatile=A,B] [room=yes] [budget=yes] [linked=A,B] [lookup=64k] [higher=B]
//	   [eligible=B] [unequal=yes]
//	   with unequal=yes the replicas tell a copy at once that all blocks differ, so the script sees only its reads
//	write|read|zero|flush|update|map NAME [OFF LEN] [fua] [burst=N] [by=CONNECTION]
//	ok CALL... [data=N] [active=REGION@SEQ,...] [extents=OFF+LEN,...] [inc=N]
//	   the answer to digests is that for bytes of the value data; with differ=OFF, the byte at that offset is another
//	   the answer to checkblocks is the same; with suspect=OFF, that block has the checksum of bytes of stored=N
//	   with hints=durable, the replica has kept a checksum log
//	   the answer to readmap may also have [birth=N] [high=SEQ] [known=NODE@EPOCH/SEQ,... or NODE, if it is present]
//	   with SEQ+ the entry has FromLastRun
//	err CALL... lost|medium|full|epoch|noreplica
//	lost|back|unreachable NODE [seq=N] [inc=N]           the default incarnation is 1
//	decided ok|left|unknown|epoch|version|last|notreplica [set=A,B] [version=N]
//	retire NODE SET
//	room NODE made|none                                  the answer to RequestSpace
//	memory yes|no
//	cut prepare|hold|begin|settle|end [id=N] [within=1s]
//	tick DURATION | resync NODE [empty|linked|ahead] [durable=N] | stop NODE | granted [scrub]
//	scrub [stop] | flatten [stop] | drain | close | status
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
			out := newScript(t).run(string(in))
			if *update {
				if err := os.WriteFile(f, []byte(out), 0o644); err != nil {
					t.Fatal(err)
				}
			} else if d := cmp.Diff(strings.Split(string(in), "\n"), strings.Split(out, "\n")); d != "" {
				t.Fatal(d)
			}
		})
	}
}

// script is the state of a golden script.
type script struct {
	t         *testing.T
	core      *Core
	calls     map[string]*peer.Call
	names     map[*peer.Call]string
	sent      int
	memory    bool
	isUnequal bool
	reqs      map[*block.Request]string
	prop      uint64
	now       time.Duration
	out       strings.Builder
}

func newScript(t *testing.T) *script {
	return &script{t: t, calls: map[string]*peer.Call{}, names: map[*peer.Call]string{},
		reqs: map[*block.Request]string{}}
}

func (s *script) run(in string) string {
	var out strings.Builder
	expected := false
	for line := range strings.Lines(in) {
		line = strings.TrimRight(line, "\n")
		switch {
		case expected:
			if line == "" {
				expected = false
				out.WriteString("\n")
			}
		case line == "" || strings.HasPrefix(line, "#"):
			out.WriteString(line + "\n")
		case line == "----":
			out.WriteString("----\n" + s.out.String())
			s.out.Reset()
			expected = true
		default:
			out.WriteString(line + "\n")
			s.command(strings.Fields(line))
		}
	}
	return out.String()
}

func letter(n ids.Node) string     { return string(rune('A' + n[0] - 1)) }
func fromLetter(s string) ids.Node { return ids.Node{s[0] - 'A' + 1} }

func places(s string) (set []catalog.Place) {
	for l := range strings.SplitSeq(s, ",") {
		if l != "" {
			set = append(set, catalog.Place{Node: fromLetter(l), Pool: ids.Pool(fromLetter(l))})
		}
	}
	return set
}

func (s *script) bytes(v string) int64 {
	unit := int64(1)
	if n, ok := strings.CutSuffix(v, "k"); ok {
		v, unit = n, 1<<10
	} else if n, ok := strings.CutSuffix(v, "m"); ok {
		v, unit = n, 1<<20
	}
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil {
		s.t.Fatal(err)
	}
	return n * unit
}

func (s *script) command(f []string) {
	args := map[string]string{}
	var words []string
	for _, w := range f[1:] {
		if k, v, ok := strings.Cut(w, "="); ok {
			args[k] = v
		} else {
			words = append(words, w)
		}
	}
	number := func(k string) uint64 {
		n, _ := strconv.ParseUint(args[k], 10, 64)
		return n
	}
	switch f[0] {
	case "open":
		s.open(args)
	case "write", "read", "zero", "flush", "update", "map":
		s.submit(f[0], words, block.Burst(number("burst")), block.Connection(number("by")))
	case "ok":
		for _, w := range words {
			s.answer(w, nil, args)
		}
	case "err":
		why := map[string]error{"lost": peer.ErrLost, "medium": peer.ErrMedium, "full": peer.ErrNoSpace,
			"epoch": &peer.EpochError{Accepted: 9}, "noreplica": peer.ErrNoReplica}[words[len(words)-1]]
		for _, w := range words[:len(words)-1] {
			s.answer(w, why, args)
		}
	case "lost":
		s.core.SessionLost(fromLetter(words[0]))
	case "back":
		s.core.Reconnected(fromLetter(words[0]), peer.Seq(number("seq")), s.incarnation(args))
	case "unreachable":
		s.core.Unreachable(fromLetter(words[0]), errors.New("connection refused"))
	case "decided":
		s.decided(words[0], number("version"), places(args["set"]))
	case "tick":
		d, err := time.ParseDuration(words[0])
		if err != nil {
			s.t.Fatal(err)
		}
		s.now += d
		s.core.Tick(s.now)
	case "resync":
		if err := s.core.StartResync(Joiner{Place: places(words[0])[0], Empty: slices.Contains(words, "empty"),
			Linked: slices.Contains(words, "linked"), Ahead: slices.Contains(words, "ahead"),
			Durable: peer.Seq(number("durable"))}); err != nil {
			fmt.Fprintln(&s.out, err)
		}
	case "stop":
		s.core.StopResync(fromLetter(words[0]))
	case "retire": // retire A A,B: A is to leave while the set is A and B
		var set []ids.Node
		for _, p := range places(words[1]) {
			set = append(set, p.Node)
		}
		s.core.Retire(fromLetter(words[0]), set)
	case "scrub":
		if len(words) > 0 {
			s.core.StopScrub()
		} else if err := s.core.StartScrub(ScrubRequest{Rate: 1 << 20}); err != nil {
			fmt.Fprintln(&s.out, err)
		}
	case "flatten":
		if len(words) > 0 {
			s.core.StopFlatten()
		} else if err := s.core.StartFlatten(); err != nil {
			fmt.Fprintln(&s.out, err)
		}
	case "granted":
		s.core.BudgetGranted(map[bool]BudgetUser{true: ForScrub}[len(words) > 0])
	case "memory":
		s.core.SetMemory(words[0] == "yes")
	case "cut":
		o := PointRequest{ID: ids.ID{byte(max(number("id"), 1))}, Within: time.Second}
		for o.Step = PointPrepare; o.Step.String() != words[0]; {
			o.Step++
		}
		if v := args["within"]; v != "" {
			o.Within, _ = time.ParseDuration(v)
		}
		s.core.StepSnapshotPoint(o)
	case "room":
		s.core.SpaceReclaimed(fromLetter(words[0]), words[1] == "made")
	case "drain":
		s.core.Drain()
	case "close":
		s.core.Close(nil)
	case "status":
		st := s.core.Status()
		fmt.Fprintf(&s.out, "version %d requests %d active %d dirty %d idle %v", st.Version, st.Requests, st.Active,
			st.Dirty, s.core.Idle())
		for _, m := range st.Members {
			fmt.Fprintf(&s.out, " %s(reached %v failed %v)", letter(m.Node), m.Reached, m.Failed)
		}
		fmt.Fprintf(&s.out, " hold: %q\n", st.HoldCause)
	default:
		s.t.Fatalf("unknown command %q", f[0])
	}
	for s.core != nil {
		effects := slices.Clone(s.core.Effects(nil))
		if len(effects) == 0 {
			return
		}

		for _, e := range effects {
			if !s.answerAsUnequal(e) {
				s.effect(e)
			}
		}
	}
}

// answerAsUnequal answers a question by which a copy narrows its range, if the script has asked for that.
func (s *script) answerAsUnequal(e Effect) bool {
	if !s.isUnequal || e.Kind != Send {
		return false
	}

	switch c := e.Call; {
	case c.Kind == peer.ReadMissedBlocks:
		c.Response = peer.Response{Extents: []peer.Extent{{Off: c.Off, Len: c.Len}}}
	case c.Kind == peer.Digests && c.Strict:
		c.Response = peer.Response{Digests: peer.DigestsOf(slices.Repeat(e.Node[:1], int(c.Len)), c.Grain)}
	default:
		return false
	}

	s.core.Answered(e.Call)

	return true
}

func (s *script) open(args map[string]string) {
	set := places(args["members"])
	p := Params{Epoch: 5, Self: fromLetter(args["self"]), Volume: catalog.Volume{
		ID: ids.Volume{1}, Size: 1 << 20, Region: 64 << 10, Logical: 512, Version: 1, InSync: set,
		Replicas: places("A,B,C"),
	}}
	p.Tunables.Chunk, p.Tunables.IntentExpiry, p.Tunables.Resyncers = 32<<10, 5*time.Second, 2
	s.memory, s.isUnequal = args["memory"] != "", args["unequal"] != ""
	p.Volume.Memory = s.memory
	for _, pl := range places(args["volatile"]) {
		p.Volume.Volatile = append(p.Volume.Volatile, catalog.VolatileMember{Pool: pl.Pool,
			Incarnation: s.incarnation(nil)})
	}
	if v := args["prior"]; v != "" {
		fmt.Sscan(v, &p.Prior)
	}
	if l, epoch, ok := strings.Cut(args["left"], "@"); ok { // a replica that was a member under that epoch last
		b := catalog.StaleReplica{Pool: places(l)[0].Pool, Synced: true}
		fmt.Sscan(epoch, &b.Epoch)
		p.Volume.StaleReplicas = append(p.Volume.StaleReplicas, b)
	}
	for _, pl := range places(args["eligible"]) {
		p.Volume.StaleReplicas = append(p.Volume.StaleReplicas, catalog.StaleReplica{Pool: pl.Pool, Eligible: true})
	}
	if v := args["hold"]; v != "" {
		p.Tunables.Hold, _ = time.ParseDuration(v)
	}
	if v := args["hot"]; v != "" {
		p.Tunables.HotRegions, _ = strconv.Atoi(v)
	}
	if v := args["window"]; v != "" { // runs of half that length have their space reserved
		p.Tunables.Window = s.bytes(v)
		p.Tunables.Reserve = p.Tunables.Window / 2
	}
	if v := args["look"]; v != "" {
		p.Tunables.MinZeroLookup = s.bytes(v)
		p.Tunables.MaxZero = p.Tunables.MinZeroLookup
	}
	if v := args["lookup"]; v != "" {
		p.Tunables.Lookup = s.bytes(v)
	}
	if v := args["copies"]; v != "" {
		p.Tunables.Resyncers, _ = strconv.Atoi(v)
	}
	p.Tunables.Budgeted, p.Tunables.WaitsForSpace = args["budget"] != "", args["room"] != ""
	for _, m := range set {
		p.Members = append(p.Members, Member{Node: m.Node, Seq: 10, Durable: 9, Incarnation: s.incarnation(nil),
			Linked: slices.Contains(places(args["linked"]), m)})
		if slices.Contains(places(args["higher"]), m) {
			p.Members[len(p.Members)-1].Seq++
		}
	}
	var err error
	if s.core, err = New(p); err != nil {
		s.t.Fatal(err)
	}
}

func (s *script) submit(op string, w []string, burst block.Burst, by block.Connection) {
	r := &block.Request{Burst: burst, Connection: by, Op: map[string]block.Op{"write": block.Write,
		"read": block.Read, "zero": block.Zero, "flush": block.Flush, "update": block.Update, "map": block.Map}[op]}
	if r.FUA = w[len(w)-1] == "fua"; r.FUA {
		w = w[:len(w)-1]
	}
	if len(w) > 1 {
		r.Off, r.Len = s.bytes(w[1]), s.bytes(w[2])
	}
	if r.Op == block.Read || r.Op == block.Write {
		r.Data = make([]byte, r.Len)
		for i := range r.Data {
			r.Data[i] = w[0][len(w[0])-1]
		}
	}
	if r.Op == block.Update { // it refuses to change a 9
		r.Data, r.Modify = make([]byte, r.Len), func(r *block.Request) error {
			fmt.Fprintf(&s.out, "%s finds %d\n", w[0], r.Data[0])
			if r.Data[0] == 9 {
				return errRefused
			}
			return nil
		}
	}
	s.reqs[r] = w[0]
	s.core.Submit(r)
}

func (s *script) answer(name string, err error, args map[string]string) {
	c := s.calls[name]
	if c == nil {
		fmt.Fprintf(&s.out, "no call %s\n", name)
		return
	}
	delete(s.calls, name)
	c.Response = peer.Response{Err: err}
	if c.Kind == peer.ReadIntents && err == nil {
		c.Incarnation = s.incarnation(args)
	}
	if c.Kind == peer.Read && err == nil {
		v, _ := strconv.Atoi(args["data"])
		for i := range c.Data {
			c.Data[i] = byte(v)
		}
	}
	if c.Kind == peer.Digests && err == nil {
		v, _ := strconv.Atoi(args["data"])
		b := slices.Repeat([]byte{byte(v)}, int(c.Len))
		if at := args["differ"]; at != "" {
			b[s.bytes(at)-c.Off]++
		}
		c.Digests = peer.DigestsOf(b, c.Grain)
	}
	if c.Kind == peer.CheckBlocks && err == nil {
		c.Checks = s.blockChecks(c, args)
	}
	if c.Kind == peer.Checksums && args["data"] != "" {
		v, _ := strconv.ParseUint(args["data"], 10, 32)
		c.Checksums = slices.Repeat([]uint32{uint32(v)}, int(c.Len/sumBlock))
	}
	if v := args["active"]; v != "" {
		for e := range strings.SplitSeq(v, ",") {
			r, q, _ := strings.Cut(e, "@")
			ri, _ := strconv.ParseUint(r, 10, 32)
			qi, _ := strconv.ParseUint(q, 10, 64)
			c.Active = append(c.Active, peer.RegionSeq{Region: uint32(ri), Seq: peer.Seq(qi)})
		}
	}
	if v := args["extents"]; v != "" {
		for e := range strings.SplitSeq(v, ",") {
			o, n, _ := strings.Cut(e, "+")
			c.Extents = append(c.Extents, peer.Extent{Off: s.bytes(o), Len: s.bytes(n)})
		}
	}
	if v := args["birth"]; v != "" {
		n, _ := strconv.Atoi(v)
		c.Birth = ids.ID{byte(n)}
	}
	high, _ := strconv.ParseUint(args["high"], 10, 64)
	c.HighestSeq = peer.Seq(high)
	if v := args["known"]; v != "" {
		for e := range strings.SplitSeq(v, ",") {
			var o peer.OtherReplica
			var l string
			l, v, o.Absent = strings.Cut(e, "@")
			fmt.Sscanf(v, "%d/%d", &o.Epoch, &o.Seq)
			o.FromLastRun = strings.HasSuffix(v, "+")
			o.ID = peer.ReplicaID{Node: fromLetter(l), Pool: ids.Pool(fromLetter(l)), Birth: ids.ID{1}}
			c.Recorded = append(c.Recorded, o)
		}
	}
	s.core.Answered(c)
}

func (s *script) blockChecks(c *peer.Call, args map[string]string) *peer.BlockChecks {
	checkOf := func(arg string) peer.BlockCheck {
		v, _ := strconv.Atoi(args[arg])
		return peer.CheckOf(slices.Repeat([]byte{byte(v)}, sumBlock))
	}

	intact := checkOf("data")
	checks := &peer.BlockChecks{Blocks: slices.Repeat([]peer.BlockCheck{intact}, int(c.Len/sumBlock)),
		AreHintsDurable: args["hints"] == "durable"}

	if at := args["suspect"]; at != "" {
		b := &checks.Blocks[(s.bytes(at)-c.Off)/sumBlock]
		b.State, b.Stored = peer.BlockSuspect, checkOf("stored").Hash
	}

	return checks
}

func describeOthers(list []peer.OtherReplica) string {
	var b strings.Builder
	for _, o := range list {
		fmt.Fprintf(&b, " %s birth %d", letter(o.ID.Node), o.ID.Birth[0])
		switch {
		case o.All:
			b.WriteString(" misses all")
		case o.Absent:
			fmt.Fprintf(&b, " absent %d/%d", o.Epoch, o.Seq)
		}
		if o.FromLastRun {
			b.WriteString("+")
		}
	}
	return b.String()
}

// incarnation returns the incarnation that a replica has. It is zero in scripts that are not about memory.
func (s *script) incarnation(args map[string]string) ids.ID {
	n := byte(1)
	if v := args["inc"]; v != "" {
		n = v[0] - '0'
	}
	if !s.memory {
		n = 0
	}
	return ids.ID{n}
}

func (s *script) decided(how string, version uint64, set []catalog.Place) {
	out, err := catalog.Result{}, error(nil)
	cur := catalog.Volume{ID: ids.Volume{1}, Version: version, InSync: set}
	why := map[string]catalog.RejectionReason{"epoch": catalog.WrongEpoch, "version": catalog.WrongVersion,
		"last": catalog.LastMember, "notreplica": catalog.NotAReplica}
	switch how {
	case "ok":
		out = catalog.Result{Version: version, InSync: set}
	case "left":
		out.Left = []ids.Volume{cur.ID}
	case "unknown":
		err = catalog.ErrUnknown
	default:
		err = &catalog.Rejection{Why: why[how], Current: cur}
	}
	s.core.Decided(s.prop, out, err)
}

var kinds = map[peer.Kind]string{peer.Read: "read", peer.Write: "write", peer.Zero: "zero",
	peer.ConfirmEpoch: "confirm",
	peer.ClearIntents: "clear", peer.ReadIntents: "readmap", peer.Extents: "extents", peer.Checksums: "sums",
	peer.SetOthers: "know", peer.ReadMissed: "readmissed", peer.AddMissed: "addmissed", peer.DropMissed: "dropmissed",
	peer.Flush:            "flush",
	peer.AllocatedExtents: "own", peer.Flatten: "flatten",
	peer.Reserve: "reserve", peer.PrepareSnapshot: "preparecut", peer.BeginSnapshot: "begincut",
	peer.PersistSnapshot: "settlecut", peer.Digests: "digests", peer.ReadMissedBlocks: "missedblocks",
	peer.CheckBlocks: "checkblocks", peer.ListSnapshots: "points"}

func (s *script) effect(e Effect) {
	w := &s.out
	switch e.Kind {
	case Send:
		s.sent++
		name := fmt.Sprintf("c%d", s.sent)
		s.calls[name] = e.Call
		fmt.Fprintf(w, "%s: %s %s", name, letter(e.Node), kinds[e.Call.Kind])
		c := e.Call
		switch c.Kind {
		case peer.Read, peer.Write, peer.Zero, peer.Extents, peer.Checksums, peer.Reserve, peer.AllocatedExtents,
			peer.Flatten, peer.CheckBlocks:
			fmt.Fprintf(w, " %dk+%dk", c.Off>>10, c.Len>>10)
		case peer.Digests:
			fmt.Fprintf(w, " %dk+%dk by %dk", c.Off>>10, c.Len>>10, c.Grain>>10)
			if c.Strict {
				fmt.Fprint(w, " strict")
			}
		case peer.ClearIntents:
			fmt.Fprintf(w, " %v durable %d", c.Regions, c.Durable)
		case peer.SetOthers, peer.ReadMissed, peer.ReadMissedBlocks, peer.AddMissed, peer.DropMissed:
			fmt.Fprintf(w, "%s", describeOthers(c.Others))
			for _, x := range c.Missed {
				fmt.Fprintf(w, " %dk+%dk", x.Off>>10, x.Len>>10)
			}
		}
		if c.Seq != 0 {
			fmt.Fprintf(w, " seq %d durable %d", c.Seq, c.Durable)
		}
		if c.Volatile {
			fmt.Fprint(w, " volatile")
		}
		if c.Repair {
			fmt.Fprint(w, " mend")
		}
		fmt.Fprintln(w)
	case Complete:
		fmt.Fprintf(w, "%s is done: %v\n", s.reqs[e.Request], e.Request.Err)
		if e.Request.Op == block.Map && e.Request.Err == nil {
			fmt.Fprintf(w, "%v\n", e.Request.Extents)
		}
	case Propose:
		s.prop = e.ID
		switch p := e.Proposal.(type) {
		case catalog.RemoveMember:
			fmt.Fprintf(w, "propose: remove %s at version %d\n", letter(p.Node), p.Version)
		case catalog.RemoveIdleMember:
			fmt.Fprintf(w, "propose: remove %s at version %d, eligible from seq %d\n", letter(p.Removal.Node),
				p.Removal.Version, p.MinSeq)
		case catalog.EndEligibility:
			fmt.Fprintln(w, "propose: end the eligibility")
		case catalog.ConfirmServers:
			fmt.Fprintln(w, "propose: confirm the server")
		case catalog.SetVolatile:
			fmt.Fprint(w, "propose: volatile are")
			for _, x := range p.Members {
				fmt.Fprintf(w, " %s under %d", letter(ids.Node(x.Pool)), x.Incarnation[0])
			}
			fmt.Fprintln(w)
		case catalog.AddMember:
			fmt.Fprintf(w, "propose: add %s at version %d\n", letter(p.Node), p.Version)
		}
	case Reconnect:
		fmt.Fprintf(w, "reconnect %s\n", letter(e.Node))
	case Report:
		fmt.Fprintf(w, "notice: %v", e.Notice.Code)
		if !e.Node.IsZero() {
			fmt.Fprintf(w, " %s", letter(e.Node))
		}
		if n := e.Notice; n.Code == Repaired || n.Code == RepairFailed || n.Code == Unreadable {
			fmt.Fprintf(w, " %dk+%dk", n.Off>>10, n.Len>>10)
			for _, x := range n.Nodes {
				fmt.Fprintf(w, " %s", letter(x))
			}
		}
		if e.Notice.Err != nil {
			fmt.Fprintf(w, ": %v", e.Notice.Err)
		}
		fmt.Fprintln(w)
	case Drained:
		fmt.Fprintln(w, "drained")
	case Ended:
		fmt.Fprintf(w, "ended: %v\n", e.Err)
	case ResyncDone:
		fmt.Fprintf(w, "resync of %s is over: %v, %dk copied\n", letter(e.Node), e.Err, e.Resync.Copied>>10)
	case FlattenDone:
		fmt.Fprintf(w, "flatten is over: %v, %dk of %dk, %dk copied, %dk left\n", e.Err, e.Flatten.Done>>10,
			e.Flatten.Total>>10, e.Flatten.Copied>>10, e.Flatten.Left>>10)
	case RequestBudget:
		fmt.Fprintf(w, "ask for %d bytes\n", e.Bytes)
	case RequestSpace:
		fmt.Fprintf(w, "want room on %s\n", letter(e.Node))
	case PointStepDone:
		fmt.Fprintf(w, "cut %d: %v", e.Point.ID[0], e.Point.Step)
		if e.Point.Err != nil {
			fmt.Fprintf(w, ": %v", e.Point.Err)
		}
		for _, p := range e.Point.Settled {
			fmt.Fprintf(w, " %s", letter(ids.Node(p)))
		}
		fmt.Fprintln(w)
	}
}
