package remote

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Store gives access to the node's own replicas.
type Store interface {
	// Accepted returns the highest epoch that the node has accepted.
	Accepted() peer.Epoch
	// Open fences the node for an epoch and returns a session of that epoch. If a higher epoch was accepted, it
	// returns a *peer.EpochError (invariant 8, fence). Open ends all sessions of lower epochs, and an earlier session
	// of the same epoch. When it returns, their commands have finished or can no longer reach a disk; pools for which
	// that is not certain are reported as busy.
	Open(ctx context.Context, e peer.Epoch) (peer.Session, error)
	// OpenServer returns a session for the node that the parameter server names. That node serves volumes in the place
	// of the leader of epoch e. Its errors are those of peer.ServerDialer.
	OpenServer(ctx context.Context, server ids.Node, e peer.Epoch) (peer.Session, error)
}

// ServerConfig configures a Server.
type ServerConfig struct {
	Cluster ids.Cluster
	Node    Store
	Log     *slog.Logger // slog.Default if nil
}

// Server is the receiving end of the peer protocol on a node with replicas. It accepts sessions from leaders, and from
// nodes that serve volumes in a leader's place.
type Server struct {
	cfg   ServerConfig
	tasks sync.WaitGroup // the goroutines of all handlers for FENCE, POLL and compression
}

// NewServer returns a Server.
func NewServer(cfg ServerConfig) *Server {
	if cfg.Log == nil {
		cfg.Log = slog.Default()
	}
	return &Server{cfg: cfg}
}

// Wait returns when no FENCE, POLL or compression is under way. Call it after every handler has ended.
func (s *Server) Wait() { s.tasks.Wait() }

// Login accepts or refuses a login by its vendor keys. The caller has already checked that the initiator knows the
// cluster's key and that both digests are used. Login returns a handler, which the caller must end with End, and the
// keys of the response. If it refuses the login, the error is a *Refusal.
func (s *Server) Login(vendor []iscsi.Pair) (*Handler, []iscsi.Pair, error) {
	by, err := parseLogin(s.cfg.Cluster, vendor)
	if err != nil {
		return nil, nil, err
	}
	if accepted := s.cfg.Node.Accepted(); accepted > by.epoch {
		return nil, nil, refuseEpoch(accepted)
	}
	ctx, cancel := context.WithCancel(context.Background())
	h := &Handler{server: s, node: s.cfg.Node, log: s.cfg.Log.With("epoch", uint64(by.epoch)), client: by, ctx: ctx,
		cancel: cancel, responses: map[uint64][]byte{}, kept: map[int64][]ids.ID{}, compressor: newCompressor()}

	keys := loginKeys(s.cfg.Cluster, by)
	if slices.Contains(vendor, compressionKey()) {
		keys = append(keys, compressionKey())
	}
	return h, keys, nil
}

// Task is one SCSI command on the node. The iSCSI target owns the Task, except from the call of Execute until Done is
// called.
type Task struct {
	CDB     []byte
	DataOut []byte // lent to the handler until Done
	InLen   int    // how many bytes of Data-In the initiator accepts
	// IsLinkFull reports whether the link limits the session's responses. If it is nil, they are never compressed.
	IsLinkFull func() bool

	Status byte   // SAM-5 5.3.1
	Sense  []byte // valid until the Task is used again
	DataIn []byte // belongs to the target from Done on, which may pass it to block.Put
	// Moved is how many bytes of Data-Out the command uses. If the initiator has sent fewer or more, the target
	// reports a residual.
	Moved int

	// Done is called exactly once, from any goroutine, perhaps before Execute has returned. It must not block.
	Done func(*Task)
	// Owner is free for the target to use.
	Owner any

	handler *Handler
	req     request
	call    peer.Call
	sense   [max(senseLen, diskWaitLen)]byte
}

// maxStoredResponses bounds the responses that a handler keeps for FETCH. Only commands of ClassPrompt and ClassOpen
// have such long responses, and the leader sends at most maxLarge of each at the same time.
const maxStoredResponses = 2 * maxLarge

// Handler executes the commands of one session with a leader or a server.
type Handler struct {
	server *Server
	node   Store
	log    *slog.Logger
	client client          // who has opened the session
	ctx    context.Context // ends with the handler
	cancel context.CancelFunc

	compressor *compressor

	mu        sync.Mutex // guards what follows
	ended     bool
	fencing   bool               // whether a FENCE has arrived
	local     peer.Session       // the session with the node's own replicas; nil until FENCE is answered
	token     uint64             // the last token that was used
	responses map[uint64][]byte  // bodies of responses that FETCH may read, by token
	kept      map[int64][]ids.ID // what STORE has brought for an EstimateRollback, by token
}

// TransferSizes returns how many bytes of Data-Out the target has to collect before Execute, and how much memory it
// needs for Data-In. Both are 0 for an invalid CDB, which Execute will refuse.
func (h *Handler) TransferSizes(cdb []byte, expectedOut, expectedIn int64) (out, in int64) {
	q, err := decodeCDB(cdb)
	if err != nil {
		return 0, 0
	}
	switch q.act {
	case actWrite, actFillSnapshotCopy, actRepairSnapshot:
		return min(q.length, expectedOut), 0
	case actClearIntents:
		return min(maxRegions*regionLen, expectedOut), 0
	case actCreate, actReset, actGrow, actSetLineage:
		return min(cloneSpecLen, expectedOut), 0
	case actLabelSnapshot:
		return min(pointLen, expectedOut), 0
	case actRead, actReadSnapshot, actFetch:
		return 0, min(q.length, expectedIn)
	case actBeginMove, actSealMove, actSupersede:
		return min(maxMoveLen, expectedOut), 0
	case actPatchSnapshotCopy:
		return min(maxPatchLen, expectedOut), 0
	case actContinueSnapshotCopy:
		return min(maxPatchesLen, expectedOut), 0
	case actStore:
		return min(maxKeptLen, expectedOut), 0
	case actSetOthers:
		return min(peer.MaxOthers*otherLen, expectedOut), 0
	case actAddMissed, actDropMissed:
		return min(otherLen+maxMissed*extentLen, expectedOut), 0
	case actFence, actPoll, actReadIntents, actExtents, actAllocatedExtents, actChecksums, actReadMissed,
		actListSnapshots, actSnapshotExtents,
		actSnapshotDiff, actBeginSnapshotCopy, actSnapshotSpace, actFreeSnapshot, actSnapshotChecksums, actProgress,
		actReadMove, actDigests, actReadMissedBlocks, actSnapshotDigests, actEstimateRollback, actCheckBlocks:
		return 0, expectedIn
	}
	return 0, 0
}

// Execute begins a command. It does not block; Task.Done reports the end.
func (h *Handler) Execute(t *Task) {
	t.handler, t.Status, t.Sense, t.DataIn, t.Moved = h, 0, nil, nil, len(t.DataOut)
	q, err := decodeCDB(t.CDB)
	t.req = q
	if err != nil {
		t.fail(err)
		return
	}

	if q.compression == flagCompressed {
		h.spawn(t, func() { h.executeCompressed(t) })
		return
	}
	h.dispatch(t)
}

// dispatch begins a command whose Data-Out is plain.
func (h *Handler) dispatch(t *Task) {
	switch t.req.act {
	case actFence:
		h.fence(t)
	case actPoll:
		h.poll(t)
	case actFetch:
		h.fetch(t)
	case actProgress:
		h.progress(t)
	case actStore:
		h.store(t)
	default:
		h.submit(t)
	}
}

// fence opens a session with the node's own replicas. No other command is executed before that has succeeded
// (invariant 8, fence).
func (h *Handler) fence(t *Task) {
	h.mu.Lock()
	again := h.fencing
	h.fencing = true
	h.mu.Unlock()
	if again || t.req.seq != h.client.epoch {
		t.fail(errSequence)
		return
	}
	h.server.tasks.Go(func() { // ends when ctx ends, as Store.Open promises
		local, err := h.open()
		if err != nil {
			h.log.Info("fence refused", "err", err)
			t.fail(err)
			return
		}
		h.mu.Lock()
		ended := h.ended
		if !ended {
			h.local = local
		}
		h.mu.Unlock()
		if ended {
			local.Close()
			t.fail(peer.ErrLost)
			return
		}
		f := local.FenceReport()
		t.respond(appendFenceReport(nil, &f, t.req.strict))
	})
}

// open opens a session with the node's own replicas. Only a leader's session fences them.
func (h *Handler) open() (peer.Session, error) {
	if h.client.server.IsZero() {
		return h.node.Open(h.ctx, h.client.epoch)
	}
	return h.node.OpenServer(h.ctx, h.client.server, h.client.epoch)
}

// session returns the session with the node's own replicas, or nil if FENCE was not answered yet.
func (h *Handler) session() peer.Session {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.local
}

// poll answers POLL with the current state of the pools.
func (h *Handler) poll(t *Task) {
	local := h.session()
	if local == nil {
		t.fail(errSequence)
		return
	}
	h.server.tasks.Go(func() {
		f, err := local.Poll(h.ctx)
		if err != nil {
			t.fail(err)
			return
		}
		t.respond(appendFenceReport(nil, &f, t.req.strict))
	})
}

// fetch returns a part of a response that was kept. When the last byte of the response was read, it is deleted.
func (h *Handler) fetch(t *Task) {
	h.mu.Lock()
	body, ok := h.responses[t.req.seq]
	length := int64(len(body))
	if ok && t.req.off+t.req.length >= length {
		delete(h.responses, t.req.seq)
	}
	h.mu.Unlock()
	if !ok || t.req.off > length ||
		t.req.length > min(length-t.req.off, MaxTransfer, int64(t.InLen)) {
		t.fail(fmt.Errorf("FETCH of a part that no kept answer has: %w", peer.ErrInvalid))
		return
	}
	t.DataIn = block.Get(int(t.req.length)) // a copy, because the target passes DataIn to block.Put
	copy(t.DataIn, body[t.req.off:])
	t.Done(t)
}

// submit passes a command to the node's own replicas.
func (h *Handler) submit(t *Task) {
	local := h.session()
	if local == nil {
		t.fail(errSequence)
		return
	}
	q := &t.req
	c := &t.call
	c.Command = peer.Command{Kind: q.act.kind(), Volume: q.volume, Generation: q.generation, Off: q.off, Len: q.length,
		Seq: peer.Seq(q.seq), Durable: peer.Seq(q.durable), Strict: q.strict, Volatile: q.volatile, Repair: q.repair,
		KeepReserve: q.keepReserve, Background: q.background}
	c.RecordZeroed, c.Discard, c.OfMemoryVolume = q.zeroed, q.discard, q.ofMemory
	if q.act.hasPointID() {
		c.Seq, c.Durable, c.Point.ID, c.BasePoint, c.MaxExtents = 0, 0, q.id(), q.basePoint, q.maxExtents
	}
	switch q.act {
	case actExtents, actAllocatedExtents:
		c.Seq, c.Durable = 0, 0
		c.Grain, c.MaxExtents = int64(min(q.seq, maxOffset)), int64(min(q.durable, maxOffset))
	case actDigests:
		c.Seq, c.Grain = 0, int64(min(q.seq, maxOffset))
	case actEstimateRollback:
		c.Off = 0
	case actDelete:
		c.Seq, c.Durable = 0, 0
		binary.BigEndian.PutUint64(c.Spec.Pool[:], q.seq)
		binary.BigEndian.PutUint64(c.Spec.Pool[8:], q.durable)
	}
	c.Response = peer.Response{}
	if err := t.decodePayload(); err != nil {
		t.fail(fmt.Errorf("%w: %w", peer.ErrInvalid, err))
		return
	}
	c.Owner = t
	c.Done = onLocalDone
	local.Submit(c)
}

// decodePayload decodes the data that comes with a command, and prepares the buffer for data that goes back.
func (t *Task) decodePayload() (err error) {
	c := &t.call
	switch t.req.act {
	case actWrite, actFillSnapshotCopy, actRepairSnapshot:
		t.Moved = int(c.Len)
		if int64(len(t.DataOut)) != c.Len {
			return errPayload
		}
		c.Data = t.DataOut
	case actRead, actReadSnapshot:
		if int64(t.InLen) < c.Len {
			return errPayload
		}
		c.Data = block.GetForTransfer(int(c.Len))
	case actLabelSnapshot:
		c.Point, err = decodePoint(t.DataOut)
	case actClearIntents:
		if len(t.DataOut) > maxRegions*regionLen {
			return errPayload
		}
		c.Regions, err = decodeRegions(t.DataOut)
	case actEstimateRollback:
		c.Kept, err = t.handler.takeKept(t.req.off)
	case actSetOthers:
		c.Others, err = decodeOthers(t.DataOut)
	case actBeginMove, actSealMove, actSupersede:
		c.Move, err = decodeMove(t.DataOut)
	case actReadMove:
		c.Move = &peer.Move{From: ids.Pool(t.req.id())}
		c.Seq, c.Durable = 0, 0
	case actPatchSnapshotCopy:
		c.Patch, err = decodePatch(t.DataOut, c.Len)
	case actContinueSnapshotCopy:
		c.Patch, err = decodePatches(t.DataOut, c.Off, c.Len)
	case actReadMissed, actReadMissedBlocks:
		c.Others = []peer.OtherReplica{{ID: peer.ReplicaID{Birth: t.req.id()}}}
		c.Seq, c.Durable = 0, 0
	case actAddMissed, actDropMissed:
		c.Others, c.Missed, err = decodeMissed(t.DataOut)
	case actCreate, actReset, actGrow, actSetLineage:
		c.Spec, err = decodeSpec(t.DataOut)
	}
	return err
}

// onLocalDone is called with the response of the node's own replicas.
func onLocalDone(c *peer.Call) {
	t := c.Owner.(*Task)
	data := c.Data
	c.Data, c.Regions, c.Others, c.Missed, c.Patch = nil, nil, nil, nil, nil
	if c.Err != nil {
		if t.req.act == actRead || t.req.act == actReadSnapshot {
			block.Put(data)
		}
		t.fail(c.Err)
		return
	}
	switch t.req.act {
	case actRead, actReadSnapshot:
		t.returnData(data)
		return
	case actListSnapshots, actSnapshotSpace, actFreeSnapshot:
		t.respond(appendPoints(nil, c.Points))
		return
	case actReadMove:
		t.respond(appendMoveState(nil, c.MoveState))
		return
	case actEstimateRollback:
		t.respond(appendRollbackSpace(nil, c.RollbackSpace))
		return
	case actCheckBlocks:
		t.respond(appendBlockChecks(nil, c.Checks))
		return
	case actReadIntents:
		t.respond(appendIntents(nil, &c.Response))
		return
	case actExtents, actAllocatedExtents, actReadMissed, actSnapshotExtents, actSnapshotDiff, actBeginSnapshotCopy,
		actReadMissedBlocks:
		t.respond(appendExtents(nil, c.Extents))
		return
	case actDigests, actSnapshotDigests:
		t.respond(appendDigests(nil, c.Digests))
		return
	case actChecksums, actSnapshotChecksums:
		t.respond(appendSums(nil, c.Checksums))
		return
	}
	t.Sense = encodeDiskWait(&t.sense, c.Disk)
	t.Done(t)
}

// respond ends a task with a response that has no fixed size.
func (t *Task) respond(body []byte) {
	if len(body) > maxBody {
		t.fail(fmt.Errorf("the answer is too long, with %d bytes: %w", len(body), peer.ErrInvalid))
		return
	}
	h := responseHeader{act: t.req.act, length: uint64(len(body))}
	if t.InLen < responseHeaderLen {
		t.fail(fmt.Errorf("the initiator accepts too few bytes for an answer: %w", peer.ErrInvalid))
		return
	}
	if capacity := t.InLen - responseHeaderLen; len(body) > capacity {
		if h.token = t.handler.storeResponse(body); h.token == 0 {
			t.fail(peer.ErrLost)
			return
		}
		body = body[:capacity]
	}
	t.DataIn = append(h.append(make([]byte, 0, responseHeaderLen+len(body))), body...)
	t.Done(t)
}

// storeResponse stores the body of a response for FETCH and returns its token. It returns 0 if the session has ended.
func (h *Handler) storeResponse(body []byte) uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ended {
		return 0
	}
	// A full map means that the leader has abandoned some responses without fetching them, so delete the oldest.
	if len(h.responses) >= maxStoredResponses {
		delete(h.responses, slices.Min(slices.Collect(maps.Keys(h.responses))))
	}
	h.token++
	h.responses[h.token] = body
	return h.token
}

// fail ends a task with an error.
func (t *Task) fail(err error) {
	if !errors.Is(err, peer.ErrEpoch) && !errors.Is(err, peer.ErrLost) {
		t.handler.log.Debug("command failed", "action", fmt.Sprintf("%#x", uint16(t.req.act)), "err", err)
	}
	t.Status = statusCheckCondition
	t.Sense = encodeSense((*[senseLen]byte)(t.sense[:]), err, t.req.act.kind())
	t.Done(t)
}

const statusCheckCondition = 0x02

// End is called when the iSCSI session is over. It does not wait for commands under way. Before the next session is
// open, Store.Open waits for these commands, or reports their pools as busy.
func (h *Handler) End() {
	h.mu.Lock()
	local := h.local
	h.ended, h.local = true, nil
	clear(h.responses)
	h.mu.Unlock()
	h.cancel()
	if local != nil {
		local.Close()
	}
}
