package mirror

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file carries out the commands of a golden script, which TestGolden lists.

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
		left := catalog.StaleReplica{Pool: pl.Pool, Eligible: true, MinSeq: 10}
		fmt.Sscan(args["minseq"], &left.MinSeq)
		p.Volume.StaleReplicas = append(p.Volume.StaleReplicas, left)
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
