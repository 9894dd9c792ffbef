package sim

import (
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/peer/model"
)

// simPool is a pool on a disk.
type simPool struct {
	id       ids.Pool // the epochs that the pool has accepted
	accepted []peer.EpochRange
	written  catalogWriteCount
	replicas map[ids.Volume]*simReplica
	running  int           // commands that are being carried out
	hang     time.Duration // how much longer than usual its disk takes
	full     bool
	// errorRate is the probability that an I/O fails.
	errorRate    float64
	earlierState *simPool // an earlier state of the pool
	revertedAt   int64    // when it was last reverted; it may have replicas that were deleted since
}

// catalogWriteCount is the number of writes to a node's catalog at the time when a pool recorded its epoch (invariant
// 9).
type catalogWriteCount struct {
	id    ids.Node
	count uint64
}

// clone returns a copy of everything that is durable in the pool.
func (p *simPool) clone(vols []ids.Volume) *simPool {
	c := &simPool{id: p.id, accepted: slices.Clone(p.accepted), written: p.written,
		replicas: map[ids.Volume]*simReplica{}}
	for _, v := range vols {
		if r := p.replicas[v]; r != nil {
			c.replicas[v] = &simReplica{spec: r.spec, data: r.data.Clone(), intentBits: maps.Clone(r.intentBits),
				seq:     r.seq,
				durable: r.durable,
				writing: map[uint32]int{}, flips: newBitFlips(),
				hints:     r.hints.durable(),
				outOfSync: r.outOfSync.Clone(),
				points:    r.copyDurablePoints(),
				allocated: maps.Clone(r.allocated),
				incoming:  map[ids.ID]*incomingPoint{}}
			for b, f := range r.flips.blocks {
				x := *f
				c.replicas[v].flips.blocks[b] = &x
			}
			c.replicas[v].unmaskFlips()
			c.replicas[v].outOfSync.NoteCrash(r.intentBits)
		}
	}
	return c
}

// simReplica is a replica in a pool.
type simReplica struct {
	spec         peer.Spec
	data         *simworld.File
	intentBits   map[uint32]peer.Seq // the write-intent bitmap: the active regions
	seq, durable peer.Seq
	// fencedSeq is the lower of the two in the first report to the leader of fencedEpoch.
	fencedSeq   peer.Seq
	fencedEpoch peer.Epoch
	// writing counts the writes in progress in each region.
	writing map[uint32]int
	flips   bitFlips
	hints   checksumHints
	volatileState
	outOfSync *model.MissedRecords
	points    []*simPoint
	allocated map[int64]bool // a clone's allocation bitmap, by chunk
	// incoming has the snapshot points that are being copied to this replica.
	incoming map[ids.ID]*incomingPoint
}

func regionsOf(s peer.Spec) uint32 { return uint32((s.Size + s.Region - 1) / s.Region) }

func (p *simPool) epoch() peer.Epoch {
	if len(p.accepted) == 0 {
		return 0
	}
	return p.accepted[len(p.accepted)-1].Hi
}

// modelStore models package replica on a node: it serves the replicas to other nodes.
type modelStore struct {
	n           *node
	sessions    []*storeSession
	readCaches  map[*simReplica]*readCache
	generations map[ids.Volume]uint32 // by volume, as the leader of the accepted epoch has set them
}

// storeSession is the replica's end of a session between nodes.
type storeSession struct {
	st      *modelStore
	end     *simworld.End
	epoch   peer.Epoch
	up      bool             // the session was fenced and accepts commands
	ended   bool             // a newer epoch has ended it
	running map[*simPool]int // its commands in progress, by pool
	// server is the node that serves volumes in the leader's place and has opened the session. uses counts its commands
	// in progress by volume.
	server       ids.Node
	uses         map[ids.Volume]int
	incarnations map[ids.Volume]ids.ID // by volume, the incarnation that its commands are meant for
	generations  map[ids.Volume]uint32 // by volume, the highest generation that a command of the session has named
}

func (st *modelStore) epoch() peer.Epoch {
	e := st.n.epoch
	for _, p := range st.n.pools {
		e = max(e, p.epoch())
	}
	return e
}

func (st *modelStore) accept(end *simworld.End) {
	s := &storeSession{st: st, end: end, running: map[*simPool]int{}, uses: map[ids.Volume]int{},
		incarnations: map[ids.Volume]ids.ID{}, generations: map[ids.Volume]uint32{}}
	end.Recv = s.recv
	end.Closed = func() { s.ended = true }
}

func (s *storeSession) recv(m any) {
	st := s.st
	if !s.up {
		if f, ok := m.(msgFence); ok && !f.server.IsZero() {
			s.serverFence(f.epoch, f.server)
		} else if ok {
			s.fence(f.epoch)
		}
		return
	}
	switch m := m.(type) {
	case msgNoop:
		s.end.Send(msgNoopReply{})
	case msgPoll:
		if s.ended || st.epoch() > s.epoch {
			s.end.Send(msgPolled{m.tag, peer.FenceReport{}, peer.ErrEpoch})
			return
		}
		s.end.Send(msgPolled{m.tag, st.fenceReport(s, st.epoch()), nil})
	case msgCommand:
		s.command(m)
	}
}

func (s *storeSession) fence(e peer.Epoch) {
	st := s.st
	if e < st.epoch() {
		s.end.Send(msgRefused{&peer.EpochError{Accepted: st.epoch()}})
		return
	}
	highest := st.epoch()
	prev := map[ids.Pool][]peer.EpochRange{}
	newer := e > st.n.epoch
	if newer {
		clear(st.generations)
		st.n.epoch, st.n.recorded = e, map[ids.Pool]bool{}
	}
	for _, p := range st.n.pools {
		prev[p.id] = p.accepted
		if !st.n.recorded[p.id] {
			p.accepted = peer.AddEpoch(p.accepted, e)
			p.written = catalogWriteCount{st.n.id(), st.n.disk.written}
			st.n.recorded[p.id] = true
		}
	}
	s.epoch = e
	for _, o := range st.sessions {
		if !st.n.c.isPlanted(BreakFenceOpen) && (newer || o.server.IsZero()) {
			o.ended = true
			o.end.Close()
		}
	}
	tries := 0
	var wait func()
	wait = func() {
		if st.epoch() > e {
			s.end.Send(msgRefused{&peer.EpochError{Accepted: st.epoch()}})
			return
		}
		if tries++; tries < 20 && st.busy(s) {
			st.n.proc.After(10*time.Millisecond, wait)
			return
		}
		s.up = true
		st.sessions = append(st.sessions, s)
		f := st.fenceReport(s, highest)
		for i := range f.Pools {
			f.Pools[i].Accepted = prev[f.Pools[i].Pool]
			if a := f.Pools[i].Accepted; len(a) > 0 {
				f.Pools[i].Previous = a[len(a)-1].Hi
			}
		}
		s.end.Send(msgFenced{f})
	}
	st.n.proc.After(200*time.Microsecond, wait)
}

func (st *modelStore) busyPool(s *storeSession, p *simPool) bool {
	others := p.running - s.running[p]
	for _, o := range st.sessions {
		if o != s && !o.ended && (!o.server.IsZero() || !s.server.IsZero()) {
			others -= o.running[p] // its mirror has volumes of its own
		}
	}
	return others > 0 && !st.n.c.isPlanted(BreakFenceBusy)
}
func (st *modelStore) busy(s *storeSession) bool {
	return slices.ContainsFunc(st.n.pools, func(p *simPool) bool { return st.busyPool(s, p) })
}

func (st *modelStore) fenceReport(s *storeSession, highest peer.Epoch) peer.FenceReport {
	f := peer.FenceReport{Highest: highest}
	for _, p := range st.n.pools {
		fp := peer.FencedPool{Pool: p.id, Busy: st.busyPool(s, p), Previous: p.epoch(), Accepted: p.accepted,
			Reverted: !peer.ContainsEpoch(p.accepted, s.epoch)}
		for _, v := range st.n.c.volIDs {
			if r := p.replicas[v]; r != nil {
				fp.Replicas = append(fp.Replicas, peer.FencedReplica{Spec: r.spec, Seq: r.seq, Durable: r.durable,
					Active: len(r.intentBits), Incarnation: st.n.breakIncarnation(r), InSync: st.n.c.breakInSync(r)})
				if s.incarnations[v].IsZero() {
					s.incarnations[v] = r.incarnation
				}
				if r.fencedEpoch != s.epoch {
					r.fencedSeq, r.fencedEpoch = min(r.seq, r.durable), s.epoch
				}
			}
		}
		f.Pools = append(f.Pools, fp)
	}
	return f
}

func (s *storeSession) command(m msgCommand) {
	st, c := s.st, m.c
	if (c.Kind == peer.Write || c.Kind == peer.FillSnapshotCopy || c.Kind == peer.RepairSnapshot) &&
		s.isCorruptedInTransit(&c.Data) {
		s.ended = true
		s.end.Reset()
		return
	}
	answer := func(a peer.Response, data []byte) { s.end.Send(msgResponse{m.tag, a, data}) }
	if (s.ended || st.epoch() > s.epoch) && !st.n.c.isPlanted(BreakFenceOpen) {
		answer(peer.Response{Err: peer.ErrEpoch}, nil)
		return
	}
	if c.Kind == peer.SetGeneration {
		s.setGeneration(m)
		return
	}
	if err := s.checkGeneration(&c); err != nil {
		answer(peer.Response{Err: err}, nil)
		return
	}
	if c.Kind == peer.ConfirmEpoch {
		answer(peer.Response{}, nil)
		return
	}
	var pool *simPool
	for _, p := range st.n.pools {
		if p.replicas[c.Volume] != nil || (c.Kind == peer.Create || c.Kind == peer.Reset) && p.id == c.Spec.Pool {
			pool = p
		}
	}
	if pool == nil {
		if c.Kind == peer.Delete {
			answer(peer.Response{}, nil)
		} else {
			answer(peer.Response{Err: peer.ErrNoReplica}, nil)
		}
		return
	}
	if !s.matchesIncarnation(pool.replicas[c.Volume], &c) {
		answer(peer.Response{Err: peer.ErrNoReplica}, nil)
		return
	}
	st.n.c.checkUnrescued(pool, &c)
	st.n.c.checkDiverged(pool, &c)
	pool.running++
	s.running[pool]++
	s.uses[c.Volume]++
	delay := st.n.c.w.Rand.Long(200*time.Microsecond, 10*time.Millisecond, 0.02) + pool.hang
	delay += s.hangTime(&c)
	step := func(fn func()) { st.n.proc.After(delay, fn) }
	end := func(a peer.Response, data []byte) {
		pool.running--
		s.running[pool]--
		s.uses[c.Volume]--
		answer(a, data)
	}
	r := pool.replicas[c.Volume]
	switch c.Kind {
	case peer.Read:
		if b := st.cachedRead(r, &c); b != nil {
			end(peer.Response{}, b)
			return
		}
		keep := st.cacheFiller(r, &c)
		step(func() {
			if st.n.c.w.Rand.Chance(pool.errorRate) || r.failsChecksum(st.n.c, c.Off, c.Len, c.Strict) {
				end(peer.Response{Err: peer.ErrMedium}, nil)
				return
			}
			st.n.c.noteRead(r, c.Off, c.Len)
			b := slices.Clone(r.data.Read(c.Off, c.Len))
			keep(b)
			end(peer.Response{}, b)
		})
	case peer.Checksums:
		step(func() {
			if st.n.c.w.Rand.Chance(pool.errorRate) || r.failsChecksum(st.n.c, c.Off, c.Len, false) {
				end(peer.Response{Err: peer.ErrMedium}, nil)
				return
			}
			var a peer.Response
			for at := c.Off; at < c.Off+c.Len; at += 4096 {
				a.Checksums = append(a.Checksums, crc32.ChecksumIEEE(r.data.Read(at, min(4096, c.Off+c.Len-at))))
			}
			end(a, nil)
		})
	case peer.Digests:
		step(func() {
			if st.n.c.w.Rand.Chance(pool.errorRate) || r.failsChecksum(st.n.c, c.Off, c.Len, c.Strict) {
				end(peer.Response{Err: peer.ErrMedium}, nil)
				return
			}
			st.n.c.acceptSuspects(r, c.Off, c.Len)
			end(peer.Response{Digests: st.n.c.digestsOf(r, &c)}, nil)
		})
	case peer.CheckBlocks:
		step(func() {
			if st.n.c.w.Rand.Chance(pool.errorRate) {
				end(peer.Response{Err: peer.ErrMedium}, nil)
				return
			}
			end(peer.Response{Checks: st.n.c.checkBlocks(r, &c)}, nil)
		})
	case peer.Poison: // The model has no corruption marks, so such a replica stays out.
		step(func() { end(peer.Response{Err: peer.ErrInvalid}, nil) })
	case peer.Write, peer.Zero:
		(&replicaWrite{n: st.n, pool: pool, r: r, cmd: &c, step: step, end: end}).begin()
	case peer.AllocatedExtents, peer.DetachSource:
		step(func() { end(st.cloneCommand(pool, r, &c), nil) })
	case peer.Flatten:
		first, last := uint32(c.Off/r.spec.Region), uint32((c.Off+c.Len-1)/r.spec.Region)
		for g := first; g <= last; g++ {
			r.writing[g]++
		}
		step(func() {
			for g := first; g <= last; g++ {
				r.writing[g]--
			}
			end(st.cloneCommand(pool, r, &c), nil)
		})
	case peer.Reserve:
		step(func() {
			if st.n.c.isPlanted(BreakReserve) {
				r.data.Zero(c.Off, c.Len)
			}
			end(peer.Response{}, nil)
		})
	case peer.Flush:
		step(func() { st.n.flush(pool, r, step, end) })
	case peer.ClearIntents:
		clear := func() {
			var a peer.Response
			for _, g := range c.Regions {
				if at, ok := r.intentBits[g.Region]; ok && (at <= g.Seq && r.writing[g.Region] == 0 ||
					st.n.c.isPlanted(BreakClear)) {
					if !r.persistChecksums(st.n.c, g.Region) {
						a.Err = peer.ErrBusy
						continue
					}
					delete(r.intentBits, g.Region)
					r.durable = max(r.durable, c.Durable)
					r.outOfSync.NoteClean(g.Region)
					if !st.n.c.isRotCovered {
						r.noteRegionClean(g.Region)
					}
					st.n.breakMissedClear(r, g.Region)
				}
			}
			end(a, nil)
		}
		// With this planted fault the clear is also late, so that writes overtake it.
		if st.n.c.isPlanted(BreakClear) {
			step(func() { step(func() { step(clear) }) })
			return
		}
		step(clear)
	case peer.ReadIntents:
		report := func() {
			a := peer.Response{Incarnation: st.n.breakIncarnation(r), Birth: r.outOfSync.Birth, HighestSeq: r.seq,
				Recorded: r.outOfSync.Others()}
			for _, g := range slices.Sorted(maps.Keys(r.intentBits)) {
				a.Active = append(a.Active, peer.RegionSeq{Region: g, Seq: r.intentBits[g]})
			}
			end(s.breakReadMap(r, a), nil)
		}
		step(func() {
			if !r.volatile {
				report()
				return
			}
			st.n.flush(pool, r, step, func(a peer.Response, _ []byte) {
				if a.Err != nil {
					end(a, nil)
					return
				}
				report()
			})
		})
	case peer.PrepareSnapshot, peer.BeginSnapshot, peer.LabelSnapshot, peer.DropSnapshot, peer.ListSnapshots:
		if c.Kind == peer.DropSnapshot && pool.full { // hosts' writes are more important than a replica's former state
			delete(st.n.c.lastStates, replicaKey{pool.id, st.n.c.volIndex(c.Volume)})
		}
		step(func() { end(st.n.c.pointCommand(r, &c), nil) })
	case peer.SnapshotSpace, peer.FreeSnapshot:
		step(func() { end(st.n.c.pointSpaceCommand(pool, r, &c), nil) })
	case peer.ReadSnapshot, peer.SnapshotDigests, peer.RepairSnapshot, peer.SnapshotDiff, peer.BeginSnapshotCopy,
		peer.FillSnapshotCopy, peer.PoisonSnapshotCopy,
		peer.EndSnapshotCopy:
		step(func() { end(st.n.c.pointDataCommand(r, &c)) })
	case peer.PersistSnapshot:
		step(func() {
			a := st.n.c.pointCommand(r, &c)
			clear(r.hints.unflushed)
			if a.Err != nil || !r.volatile {
				end(a, nil)
				return
			}
			st.n.flush(pool, r, step, end)
		})
	case peer.SetOthers, peer.ReadMissed, peer.ReadMissedBlocks, peer.AddMissed, peer.DropMissed:
		step(func() { end(st.n.outOfSyncCommand(r, &c), nil) })
	case peer.Extents:
		step(func() {
			var a peer.Response
			if st.n.c.isPlanted(BreakCopy) {
				c.Len -= c.Len / 4
			}
			r.data.Extents(c.Off, c.Len, func(off, n int64) {
				a.Extents = append(a.Extents, peer.Extent{Off: off, Len: n})
			})
			end(a, nil)
		})
	case peer.Create, peer.Reset:
		step(func() {
			if r == nil || c.Kind == peer.Reset {
				x := &simReplica{spec: c.Spec, data: simworld.NewFile(c.Spec.Size),
					incoming:   map[ids.ID]*incomingPoint{},
					intentBits: map[uint32]peer.Seq{}, writing: map[uint32]int{}, flips: newBitFlips(),
					hints:     newChecksumHints(),
					outOfSync: model.New(st.n.c.w.Rand.ID(), regionsOf(c.Spec))}
				if err := st.n.c.initFromSource(pool, x); err != nil {
					end(peer.Response{Err: err}, nil)
					return
				}
				pool.replicas[c.Volume] = x
				st.n.c.newIncarnation(pool.replicas[c.Volume])
				if st.n.c.isPlanted(BreakCreate) {
					b := make([]byte, blockSize)
					fillBlock(b, 0, 7)
					x.data.CorruptCached(0, b)
				}
			}
			end(peer.Response{}, nil)
		})
	case peer.SetLineage:
		step(func() { end(st.n.c.setLineage(r, &c), nil) })
	case peer.Grow:
		step(func() {
			if r != nil && r.spec.Lineage != c.Spec.Lineage {
				end(peer.Response{Err: peer.ErrInvalid}, nil)
				return
			}
			if r != nil && r.spec.Size < c.Spec.Size {
				r.data.Grow(c.Spec.Size)
				r.spec.Size = c.Spec.Size
				r.outOfSync.SetRegions(regionsOf(r.spec))
			}
			end(peer.Response{}, nil)
		})
	case peer.Delete:
		step(func() {
			delete(pool.replicas, c.Volume)
			end(peer.Response{}, nil)
		})
	}
}

func (s *storeSession) isCorruptedInTransit(data *[]byte) bool {
	return (&session{n: s.st.n}).isCorruptedInTransit(data)
}

// breakDisks removes from the disks what BreakFenceForgets and BreakIntentBits do not make durable.
func (n *node) breakDisks(power bool) {
	for _, p := range n.pools {
		if a := p.accepted; n.c.isPlanted(BreakFenceForgets) && len(a) > 0 {
			a = slices.Clone(a)
			a[len(a)-1].Hi--
			if a[len(a)-1].Hi < a[len(a)-1].Lo {
				a = a[:len(a)-1]
			}
			p.accepted = a
			n.epoch = 0
			n.recorded = nil
		}
		if n.c.isPlanted(BreakIntentBits) && power {
			for _, r := range p.replicas {
				clear(r.intentBits)
			}
		}
	}
}
