package mirror

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/peer/model"
)

// This is the world in which the self-check runs the Core: nodes with replicas in memory, which keep write-intent bits
// as package peer demands; a catalog; and one leader after another. Everything happens in one goroutine, in an order
// that depends only on a seed.

const (
	wBlock   = 4096
	wRegion  = 64 << 10
	wRegions = 9
	wSize    = 512<<10 + 5*wBlock // the last region is shorter than the others
)

// wNode is a node with its replica.
type wNode struct {
	id      ids.Node
	bytes   []byte
	marks   map[uint32]peer.Seq
	seq     peer.Seq
	durable peer.Seq
	session int // the number of the present session
	cut     bool
	full    bool
	sick    int            // the chance, in percent, that a command fails with ErrMedium
	bad     map[int64]bool // blocks that cannot be read until they are written
	epoch   peer.Epoch
	rec     *model.MissedRecords
	accepts []peer.EpochRange    // epochs that its pool has accepted
	kept    *wKept               // an earlier state, to which its disk may be put back
	cuts    map[ids.ID]*wKeptCut // by id
	own     []bool               // a clone: for each piece, whether the replica has its own bytes; nil: it has all
}

// wKept is the state that a replica had under some epoch.
type wKept struct {
	epoch        peer.Epoch
	bytes        []byte
	marks        map[uint32]peer.Seq
	seq, durable peer.Seq
	rec          *model.MissedRecords
	own          []bool
}

// keep remembers the present state of a replica.
func (n *wNode) keep(e peer.Epoch) {
	n.kept = &wKept{e, slices.Clone(n.bytes), maps.Clone(n.marks), n.seq, n.durable, n.rec.Clone(),
		slices.Clone(n.own)}
}

// putBack gives an absent replica the state that it had earlier under the present leader. The replica's list of
// accepted epochs does not show that (invariant 14).
func (w *world) putBack(n *wNode) {
	if k := n.kept; k != nil && k.epoch == w.epoch {
		w.logf("put back %x to seq %d from %d", n.id[0], k.seq, n.seq)
		n.bytes, n.marks, n.seq, n.durable, n.rec, n.kept = k.bytes, k.marks, k.seq, k.durable, k.rec, nil
		n.own = k.own
		w.putBacks++
	}
}

// wCall is a call of the mirror to a node that is under way.
type wCall struct {
	n       *wNode
	session int
	c       *peer.Call
	done    bool // it was executed, but not answered yet
}

// wOp is a request of a client.
type wOp struct {
	r         *block.Request
	value     uint64
	submitted int
	ended     bool
	err       error
	write     bool
	swap      bool     // an update; write then says whether it has changed anything
	got       []uint64 // the value of each block that it has read
	deposed   bool     // it arrived after some node had accepted a newer epoch
}

// world is the state of a self-check.
type world struct {
	rng           *rand.Rand
	nodes         []*wNode
	vol           catalog.Volume // as the catalog has it
	epoch         peer.Epoch
	deposed       bool
	core          *Core
	now           time.Duration
	calls         []*wCall
	props         []Effect
	dials         []ids.Node
	spaceRequests []ids.Node // nodes in whose pools the mirror wants space to be freed
	ops           int
	value         uint64
	// blocks has, for each block, the requests that were not checked yet, in the order of their submission.
	blocks   [][]*wOp
	cands    []map[uint64]bool // for each block, the values that it may have
	live     map[*block.Request]*wOp
	ended    error
	drained  bool
	resyncs  int
	joined   int
	removed  int
	calm     bool // the test makes no more faults
	trace    []string
	fail     func(format string, a ...any)
	buf      []Effect
	acks     int
	reads    int
	spoilt   int
	takeover int
	repaired int
	scrubs   []ScrubReport
	damaged  bool // the test has changed bytes, so replicas may differ without a write-intent bit
	cool     time.Duration
	shunned  int // the index of a replica that seldom comes back; negative: none
	often    int // take-overs in 1000 steps
	putBacks int
	lost     int // how often the effects were handled while some block could not be read on any member
	cut      wCut
	eager    int // answered attempts to reach a lost node, in 1000 steps

	source    []byte // the snapshot that the volume began as; nil: it is no clone
	flattened int    // flattens that have reached the end of the volume
}

func newWorld(seed uint64, nodes, members int, fail func(string, ...any)) *world {
	w := &world{
		rng: rand.New(rand.NewPCG(seed, 7)), epoch: 0, fail: fail,
		blocks: make([][]*wOp, wSize/wBlock), cands: make([]map[uint64]bool, wSize/wBlock),
		live: map[*block.Request]*wOp{},
	}
	w.cool = []time.Duration{30 * time.Millisecond, 200 * time.Millisecond, time.Second}[w.rng.IntN(3)]
	w.often = []int{0, 1, 5}[w.rng.IntN(3)]
	w.shunned = w.rng.IntN(6) - 3
	w.eager = []int{1, 5, 40}[w.rng.IntN(3)]
	for i := range w.cands {
		w.cands[i] = map[uint64]bool{0: true}
	}
	w.vol = catalog.Volume{ID: ids.Volume{1}, Name: "v", Size: wSize, Region: wRegion, Logical: 512, Version: 1}
	for i := range nodes {
		n := &wNode{id: ids.Node{byte(i + 1)}, bytes: make([]byte, wSize), marks: map[uint32]peer.Seq{},
			bad: map[int64]bool{}, cuts: map[ids.ID]*wKeptCut{},
			rec: model.New(ids.ID{byte(i + 1)}, wRegions)}
		w.nodes = append(w.nodes, n)
		if i < 3 {
			w.vol.Replicas = append(w.vol.Replicas, catalog.Place{Node: n.id, Pool: ids.Pool{byte(i + 1)}})
		}
		if i < members {
			w.vol.InSync = append(w.vol.InSync, w.vol.Replicas[i])
		}
	}
	return w
}

func (w *world) logf(format string, a ...any) {
	w.trace = append(w.trace, fmt.Sprintf("%v ", w.now)+fmt.Sprintf(format, a...))
	if len(w.trace) > 400 {
		w.trace = w.trace[100:]
	}
}

// clock returns the time of day.
func (w *world) clock() time.Time { return time.Unix(1e9, 0).Add(w.now) }

func (w *world) chance(percent int) bool { return w.rng.IntN(100) < percent }

func (w *world) node(id ids.Node) *wNode {
	for _, n := range w.nodes {
		if n.id == id {
			return n
		}
	}
	panic("no such node")
}

func (w *world) inSet(id ids.Node) bool { return inSet(w.vol.InSync, id) }

// takeOver makes a random node the new leader. It has the other nodes accept a new epoch, checks that no member is
// stale, removes members out of reach, and makes a new Core.
func (w *world) takeOver() {
	w.takeover++
	w.epoch++
	w.deposed = false
	for _, k := range w.calls { // commands of the former leader are executed now or never
		if !k.done && w.chance(50) && k.session == k.n.session {
			w.execute(k)
		}
	}
	w.calls, w.props, w.dials, w.spaceRequests, w.core = nil, nil, nil, nil, nil
	for r, op := range w.live {
		r.Err = block.ErrEnded
		op.ended, op.err = true, block.ErrEnded
		w.settleOp(op)
	}
	clear(w.live)
	var best peer.Seq
	for _, n := range w.nodes {
		n.session++
		n.epoch = w.epoch
		n.cut = !w.calm && w.chance(25)
		if !n.cut || w.inSet(n.id) { // a member was in reach when the volume was last served, even if it is not now
			n.accepts = peer.AddEpoch(n.accepts, w.epoch-1)
		}
		if w.inSet(n.id) && !n.cut {
			best = max(best, n.durable)
		}
	}
	var in []catalog.Place
	for _, p := range w.vol.InSync {
		n := w.node(p.Node)
		if n.cut {
			continue
		}
		if n.seq < best {
			w.fail("node %v in the set would be called stale: seq %d below %d", n.id, n.seq, best)
		}
		in = append(in, p)
	}
	if len(in) == 0 {
		p := w.vol.InSync[w.rng.IntN(len(w.vol.InSync))]
		w.node(p.Node).cut = false
		in = append(in, p)
	}
	if len(in) != len(w.vol.InSync) {
		w.vol.InSync = in
		w.vol.Version++
	}
	w.checkMarks()
	w.checkMissed()
	self := w.nodes[w.rng.IntN(len(w.nodes))]
	self.cut = false
	p := Params{
		Volume: w.vol, Epoch: w.epoch, Self: self.id, Prior: w.epoch - 1,
		Tunables: Tunables{
			Hold: 3 * time.Second, Chunk: 16 << 10, MaxIO: 64 << 10, MaxZero: 64 << 10, HotRegions: 4,
			IntentExpiry: w.cool, Progress: 20 * time.Millisecond, LastGrace: time.Second, Reconcilers: 3,
			// 0: the default, longer than this volume; 1: look for holes in every range
			Lookup:        int64(w.epoch % 2),
			MinZeroLookup: wBlock * int64(w.epoch%3),
			Window:        64 << 10 << (w.epoch % 4), Reserve: 8 << 10, WaitsForSpace: w.epoch%2 == 0,
		},
	}
	p.Volume.InSync = slices.Clone(in)
	for _, pl := range in {
		n := w.node(pl.Node)
		p.Members = append(p.Members, Member{Node: n.id, Seq: n.seq, Durable: n.durable, Linked: n.own != nil})
	}
	w.now += time.Millisecond
	var err error
	if w.core, err = New(p); err != nil {
		w.fail("%v", err)
	}
	w.core.now = w.now // as if its time had begun with the mirror
	w.ended, w.drained = nil, false
	w.cut.order, w.cut.held = PointRequest{}, false
	w.logf("take-over %d on %x with %v", w.epoch, self.id[0], in)
	for _, n := range w.nodes {
		if n.cut && (n.id == self.id || w.inSet(n.id)) {
			w.core.SessionLost(n.id)
		}
	}
	w.effects()
}

// execute executes a command on a node.
func (w *world) execute(k *wCall) {
	k.done = true
	n, c := k.n, k.c
	defer func() { w.logf("exec %s", w.describe(k)) }()
	c.Response = peer.Response{}
	switch {
	case n.epoch > w.epoch:
		c.Err = peer.ErrEpoch
		return
	case !w.calm && c.Kind != peer.ConfirmEpoch && w.rng.IntN(100) < n.sick:
		c.Err = peer.ErrMedium
		if c.Kind != peer.Write && c.Kind != peer.Zero {
			return
		}
	}
	switch c.Kind {
	case peer.PrepareSnapshot, peer.BeginSnapshot, peer.PersistSnapshot:
		n.cutCommand(w, c)
	case peer.Read, peer.Digests:
		for b := c.Off / wBlock; b*wBlock < c.Off+c.Len; b++ {
			if n.bad[b] {
				c.Err = peer.ErrMedium
				return
			}
		}
		if c.Kind == peer.Digests {
			c.Digests = peer.DigestsOf(n.bytes[c.Off:c.Off+c.Len], c.Grain)
		}
		copy(c.Data, n.bytes[c.Off:c.Off+c.Len])
	case peer.CheckBlocks: // Its bad blocks are bad sectors, and it has no hints.
		c.Checks = new(peer.BlockChecks)
		for b := c.Off / wBlock; b*wBlock < c.Off+c.Len; b++ {
			if n.bad[b] {
				c.Err, c.Checks = peer.ErrMedium, nil
				return
			}

			c.Checks.Blocks = append(c.Checks.Blocks, peer.CheckOf(n.bytes[b*wBlock:][:wBlock]))
		}
	case peer.Checksums:
		for b := c.Off / wBlock; b*wBlock < c.Off+c.Len; b++ {
			if n.bad[b] {
				c.Err, c.Checksums = peer.ErrMedium, nil
				return
			}
			c.Checksums = append(c.Checksums, crc32.ChecksumIEEE(n.bytes[b*wBlock:min((b+1)*wBlock, c.Off+c.Len)]))
		}
	case peer.Write, peer.Zero:
		n.mark(c)
		n.take(c.Off, c.Len)
		for at := int64(0); at < c.Len; at += wBlock {
			end := min(at+wBlock, c.Len)
			to := n.bytes[c.Off+at : c.Off+end]
			if c.Err != nil && w.chance(50) { // a write that fails may have written some blocks
				continue
			}
			if c.Kind == peer.Zero {
				clear(to)
				delete(n.bad, (c.Off+at)/wBlock)
				continue
			}
			if n.full && block.IsZero(to) {
				c.Err = peer.ErrNoSpace
				continue
			}
			copy(to, c.Data[at:end])
			delete(n.bad, (c.Off+at)/wBlock)
		}
	case peer.ClearIntents:
		for _, r := range c.Regions {
			if at, ok := n.marks[r.Region]; ok && at <= r.Seq {
				delete(n.marks, r.Region)
				n.rec.NoteClean(r.Region)
				n.durable = max(n.durable, c.Durable)
			}
			w.checkRegion(r.Region) // the leader might die now
		}
		w.checkMissed()
	case peer.ReadIntents:
		c.Birth, c.HighestSeq, c.Recorded = n.rec.Birth, n.seq, n.rec.Others()
		for r := range uint32(64) {
			if s := n.marks[r]; s != 0 {
				c.Active = append(c.Active, peer.RegionSeq{Region: r, Seq: s})
			}
		}
	case peer.SetOthers:
		c.Err = n.rec.SetOthers(c.Others, n.marks)
		w.checkMissed()
	case peer.ReadMissed:
		c.Extents, c.Err = n.rec.ReadMissed(&c.Command, wRegion, wSize, n.marks)
	case peer.ReadMissedBlocks:
		c.Extents, c.Err = n.rec.ReadMissedBlocks(&c.Command, wRegion, wSize, n.marks)
	case peer.AddMissed, peer.DropMissed:
		c.Err = n.rec.ChangeMissed(&c.Command, wRegion, n.marks)
		w.checkMissed()
	case peer.AllocatedExtents, peer.Flatten:
		n.cloneCommand(c)
	case peer.Extents:
		if c.Discard == block.DiscardAll && !n.full { // Any data needs a copy, which only a full pool cannot afford.
			break
		}
		for at := c.Off; at < c.Off+c.Len; at += wBlock {
			if n.bad[at/wBlock] || !block.IsZero(n.bytes[at:min(at+wBlock, c.Off+c.Len)]) || w.chance(5) {
				c.Extents = append(c.Extents, peer.Extent{Off: at, Len: min(wBlock, c.Off+c.Len-at)})
			}
		}
	}
}

// answer answers a call, and executes it first if that has not happened.
func (w *world) answer(i int) {
	k := w.calls[i]
	w.calls = slices.Delete(w.calls, i, i+1)
	if !k.done {
		w.execute(k)
	}
	w.logf("answer %s", w.describe(k))
	w.core.Answered(k.c)
	w.effects()
}

func (w *world) describe(k *wCall) string {
	v := uint64(0)
	if len(k.c.Data) >= 8 {
		v = binary.LittleEndian.Uint64(k.c.Data)
	}
	return fmt.Sprintf("%x kind %d off %d len %d seq %d value %d done %v err %v", k.n.id[0], k.c.Kind, k.c.Off/wBlock,
		k.c.Len/wBlock, k.c.Seq, v, k.done, k.c.Err)
}

// cutNode ends the session with a node. Its commands are executed now or never.
func (w *world) cutNode(n *wNode, err error) {
	w.logf("cut %x", n.id[0])
	var mine []*wCall
	w.calls = slices.DeleteFunc(w.calls, func(k *wCall) bool {
		if k.n == n {
			mine = append(mine, k)
		}
		return k.n == n
	})
	n.session++
	n.cut = true
	if w.chance(50) {
		n.restart()
		if n.session%2 == 0 {
			n.rec.NoteCrash(n.marks)
		} else {
			n.rec.NoteStop(n.marks)
		}
	}
	if w.chance(50) {
		w.core.SessionLost(n.id)
		w.effects()
	}
	w.rng.Shuffle(len(mine), func(i, j int) { mine[i], mine[j] = mine[j], mine[i] })
	for _, k := range mine {
		if !k.done && w.chance(50) {
			w.execute(k)
		}
		k.c.Response = peer.Response{Err: err}
		w.core.Answered(k.c)
		w.effects()
	}
}

// effects carries out the effects of the Core until there are none.
func (w *world) effects() {
	if w.core.unreadable > 0 {
		w.lost++
	}
	for {
		w.buf = w.core.Effects(w.buf[:0])
		if len(w.buf) == 0 {
			return
		}
		for _, e := range slices.Clone(w.buf) {
			w.effect(e)
		}
	}
}

func (w *world) effect(e Effect) {
	switch e.Kind {
	case Send:
		n := w.node(e.Node)
		k := &wCall{n: n, session: n.session, c: e.Call}
		w.checkOverlap(k)
		if w.cut.held && e.Call.Kind.ChangesData() && w.inSet(e.Node) {
			w.fail("%s while the volume is held for a cut", w.describe(k))
		}
		if n.cut {
			e.Call.Response = peer.Response{Err: peer.ErrLost}
			w.core.Answered(e.Call)
			return
		}
		w.logf("send %s", w.describe(k))
		w.calls = append(w.calls, k)
	case Complete:
		op := w.live[e.Request]
		delete(w.live, e.Request)
		op.ended, op.err = true, e.Request.Err
		w.completed(op)
	case Propose:
		w.props = append(w.props, e)
	case Reconnect:
		w.dials = append(w.dials, e.Node)
	case Ended:
		w.ended = e.Err
		w.logf("ended %v", e.Err)
	case Drained:
		w.drained = true
	case FlattenDone:
		w.logf("flatten done %+v %v", e.Flatten, e.Err)
		if e.Err == nil {
			w.flattened++
		}
	case RequestSpace:
		w.spaceRequests = append(w.spaceRequests, e.Node)
	case PointStepDone:
		w.cutDone(*e.Point)
	case ResyncDone:
		w.logf("resync done %x %v", e.Node[0], e.Err)
		if e.Err == nil {
			w.joined++
			w.checkMissed()
			w.checkMarks() // whatever was copied, it is equal except in marked regions
		}
	case Report:
		if e.Notice.Code == Repaired {
			w.repaired++
		}
		if e.Notice.Code == Scrubbed {
			r := *e.Notice.Scrub
			if !r.Ended.Equal(w.clock()) || r.Ended.Sub(r.Began).Seconds() != r.Seconds {
				w.fail("a scrub that ends at %v says %+v", w.clock(), r)
			}
			w.scrubs = append(w.scrubs, r)
		}
		w.logf("notice %d node %x off %d %v", e.Notice.Code, e.Notice.Node[0], e.Notice.Off/wBlock, e.Notice.Err)
	}
}

// decide lets the catalog decide a proposal. With unknown, the mirror does not hear the outcome.
func (w *world) decide(i int, unknown bool) {
	e := w.props[i]
	w.props = slices.Delete(w.props, i, i+1)
	apply := !unknown || w.chance(50)
	var out catalog.Result
	var err error
	if apply {
		out, err = w.apply(e.Proposal)
	}
	if unknown {
		out, err = catalog.Result{}, catalog.ErrUnknown
	}
	w.logf("decide %T %x: %v", e.Proposal, e.Node[0], err)
	w.core.Decided(e.ID, out, err)
	w.effects()
}

// apply applies a command as the catalog's state machine does.
func (w *world) apply(p catalog.Body) (catalog.Result, error) {
	reject := func(why catalog.RejectionReason) (catalog.Result, error) {
		v := w.vol
		v.InSync = slices.Clone(v.InSync)
		return catalog.Result{}, &catalog.Rejection{Why: why, Epoch: w.epoch, Current: v}
	}
	if w.deposed {
		return reject(catalog.WrongEpoch)
	}
	set := slices.Clone(w.vol.InSync)
	switch p := p.(type) {
	case catalog.RemoveMember:
		i := slices.IndexFunc(set, func(pl catalog.Place) bool { return pl.Node == p.Node })
		switch {
		case p.Version != w.vol.Version:
			return reject(catalog.WrongVersion)
		case i < 0:
			return reject(catalog.NotAReplica)
		case len(set) == 1:
			return reject(catalog.LastMember)
		}
		set = slices.Delete(set, i, i+1)
		w.removed++
	case catalog.AddMember:
		if p.Version != w.vol.Version {
			return reject(catalog.WrongVersion)
		}
		i := slices.IndexFunc(w.vol.Replicas, func(pl catalog.Place) bool { return pl.Node == p.Node })
		if i < 0 {
			return reject(catalog.NotAReplica)
		}
		set = append(set, w.vol.Replicas[i])
	}
	w.vol.InSync = set
	w.vol.Version++
	w.logf("set is %v", set)
	return catalog.Result{Version: w.vol.Version, InSync: slices.Clone(set)}, nil
}
