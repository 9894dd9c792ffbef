package target_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/target"
)

const (
	mixRuns   = 600
	mixWindow = 8
	mixPart   = 4 << 10     // the bytes of one PDU; all lengths are multiples of it
	mixBurst  = 4 * mixPart // FirstBurst and MaxBurst
)

// mixed is a command of TestMix.
type mixed struct {
	head *iscsi.BHS
	data []byte   // what the initiator announces
	pdus []func() // each sends a PDU; the first one is the command itself

	isSent, isSpoilt, isAnswered bool

	// mix.mu guards the rest.
	wanted                                   int // how much of the data the nexus wants
	isAccepted, isRunning, isOver, isStopped bool
}

// mix is the initiator and the nexus of one session, which both act at random.
type mix struct {
	*fakeNexus
	t     *testing.T
	c     *client
	r     *rand.Rand
	inbox chan answer
	pings []uint32 // those that the initiator has not answered
	fails bool     // the connection has ended

	mu      sync.Mutex
	chance  *rand.Rand // for the nexus; nil: it makes no more difficulties
	all     []*mixed   // by their tags, which begin with 1
	running []*target.Task
}

func (m *mix) oneIn(n int) bool { return m.chance != nil && m.chance.IntN(n) == 0 }

func (m *mix) Accept(t *target.Task) (w target.TaskNeeds) {
	m.mu.Lock()
	x := m.all[t.Tag-1]
	if x.isAccepted || x.isRunning || x.isOver {
		m.t.Errorf("task %d is accepted twice", t.Tag)
	}
	if m.oneIn(8) { // It may want more than before it was postponed.
		x.wanted = len(x.data)
	}
	w = target.TaskNeeds{Out: int64(x.wanted), Postpone: m.oneIn(6)}
	x.isAccepted = !w.Postpone
	pings := m.oneIn(6)
	m.mu.Unlock()
	if pings {
		w.Ping = m.login.Ping()
	}
	return w
}

func (m *mix) Execute(t *target.Task) {
	m.mu.Lock()
	x := m.all[t.Tag-1]
	if !x.isAccepted || x.isStopped {
		m.t.Errorf("task %d is executed twice, or after it was stopped", t.Tag)
	} else if !bytes.Equal(t.DataOut, x.data[:x.wanted]) {
		m.t.Errorf("task %d is executed with other bytes than were sent", t.Tag)
	}
	x.isAccepted, x.isRunning = false, true
	m.running = append(m.running, t)
	atOnce := m.oneIn(4)
	m.mu.Unlock()
	if atOnce {
		m.finish()
	}
}

func (m *mix) Cancel(t *target.Task) {
	m.mu.Lock()
	defer m.mu.Unlock()
	x := m.all[t.Tag-1]
	if !x.isAccepted {
		m.t.Errorf("task %d is cancelled, but not accepted", t.Tag)
	}
	x.isAccepted = false
}

// finish ends one of the running tasks, and returns false if there is none.
func (m *mix) finish() bool {
	m.mu.Lock()
	if len(m.running) == 0 {
		m.mu.Unlock()
		return false
	}
	if m.oneIn(2) {
		slices.Reverse(m.running)
	}
	t := m.running[0]
	m.running, t.Retry = m.running[1:], m.oneIn(3)
	x := m.all[t.Tag-1]
	x.isRunning, x.isOver = false, !t.Retry
	m.mu.Unlock()
	t.Done(t)
	return true
}

// reset stops some tasks on behalf of another session.
func (m *mix) reset() {
	every := uint32(1 + m.r.IntN(4))
	m.login.Stop(func(t *target.Task) bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.all[t.Tag-1].isStopped = t.Tag%every == 0
		return t.Tag%every == 0
	})
}

// Write sends bytes to the target. Sometimes something happens while the reader has only a part of them.
func (m *mix) Write(b []byte) (int, error) {
	m.c.raw(b[:len(b)-1])
	if m.chance != nil && m.r.IntN(8) == 0 {
		synctest.Wait()
		if m.r.IntN(4) == 0 {
			m.reset()
		} else {
			m.finish()
		}
		synctest.Wait()
	}
	m.c.raw(b[len(b)-1:])
	return len(b), nil
}

// begin makes a write, if there is room for it. Usually its first PDU is sent at once.
func (m *mix) begin(immediate bool) {
	open := 0
	for _, x := range m.all {
		if x.head.Immediate() && !x.isAnswered {
			open++
		}
	}
	if immediate && open >= 6 || !immediate && iscsi.SNLess(m.c.max, m.c.cmdSN) {
		return
	}
	parts, tag := m.r.IntN(11), len(m.all)+1
	unasked := m.r.IntN(min(parts, mixBurst/mixPart)+1) * mixPart
	first := min(unasked, m.r.IntN(2)*mixPart)
	x := &mixed{head: writeCommand(parts*mixPart, first == unasked), data: mixBytes[tag:][:parts*mixPart]}
	x.wanted = min(parts, m.r.IntN(16)) * mixPart
	x.head.SetITT(uint32(tag))
	x.head.SetCmdSN(m.c.cmdSN)
	if m.r.IntN(10) == 0 {
		x.head[1] = x.head[1]&^iscsi.AttrMask | iscsi.AttrOrdered
	}
	if immediate {
		x.head.SetImmediate()
	} else {
		m.c.cmdSN++
	}
	x.pdus = []func(){func() { x.isSent = true; m.c.send(x.head, x.data[:first]) }}
	m.plan(x, iscsi.NoTag, first, unasked)
	m.mu.Lock()
	m.all = append(m.all, x)
	m.mu.Unlock()
	if immediate || m.r.IntN(10) > 0 {
		x.sendNext()
	}
}

var mixBytes = bytesOf(64 << 10)

// plan adds a sequence of Data-Out PDUs to those that a command has to send.
func (m *mix) plan(x *mixed, ttt uint32, from, to int) {
	for off := from; off < to; off += mixPart {
		sn := uint32((off - from) / mixPart)
		if ttt != iscsi.NoTag && m.r.IntN(40) == 0 {
			sn, x.isSpoilt = sn+1, true
		}
		x.pdus = append(x.pdus, func() {
			m.c.dataOut(x.head.ITT(), ttt, sn, off, x.data[off:off+mixPart], off+mixPart == to)
		})
	}
}

func (x *mixed) sendNext() {
	x.pdus[0]()
	x.pdus = x.pdus[1:]
}

// pick returns one of the commands for which is holds, or nil.
func (m *mix) pick(is func(*mixed) bool) *mixed {
	some := slices.DeleteFunc(slices.Clone(m.all), func(x *mixed) bool { return !is(x) })
	if len(some) == 0 {
		return nil
	}
	return some[m.r.IntN(len(some))]
}

// send sends the next PDU of some command, and returns false if there is none.
func (m *mix) send() bool {
	x := m.pick(func(x *mixed) bool { return len(x.pdus) > 0 })
	if x != nil {
		x.sendNext()
	}
	return x != nil
}

// abort aborts some command. If that was not sent yet, it never will be.
func (m *mix) abort() {
	x := m.pick(func(x *mixed) bool { return !x.isAnswered })
	if x == nil {
		return
	}
	if !x.isSent {
		x.pdus = nil
	}
	var h iscsi.BHS
	h.Init(iscsi.OpTaskReq, byte(target.AbortTask)|iscsi.FlagFinal)
	h.SetImmediate()
	h[9] = 1 // LUN 1
	h.SetITT(1<<16 + x.head.ITT())
	h.SetRefTag(x.head.ITT())
	h.SetRefCmdSN(x.head.CmdSN())
	if x.head.Immediate() {
		h.SetCmdSN(x.head.CmdSN()) // RFC 7143 11.5.5 demands that both numbers are the same.
	}
	m.c.send(&h, nil)
}

// pong answers the oldest ping, and returns false if there is none.
func (m *mix) pong() bool {
	if len(m.pings) == 0 {
		return false
	}
	m.c.pong(m.pings[0])
	m.pings = m.pings[1:]
	return true
}

// listen lets the target come to rest, and handles what it has sent.
func (m *mix) listen() {
	synctest.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	for m.fails = m.cause != nil; len(m.inbox) > 0; {
		a := <-m.inbox
		m.c.max = a.MaxCmdSN()
		switch a.Opcode() {
		case iscsi.OpNopIn:
			if a.TTT() != iscsi.NoTag {
				m.pings = append(m.pings, a.TTT())
			}
		case iscsi.OpR2T:
			m.plan(m.all[a.ITT()-1], a.TTT(), int(a.Offset()), int(a.Offset()+a.Desired()))
		case iscsi.OpTaskResp:
			if x := m.all[a.ITT()-1<<16-1]; a.Response() == byte(target.FunctionComplete) {
				x.isAnswered, x.isStopped = true, true
			}
		case iscsi.OpSCSIResponse:
			x := m.all[a.ITT()-1]
			isDue := map[byte]bool{0: x.isOver && !x.isStopped, 2: x.isSpoilt, 0x40: x.isStopped}
			if x.isAnswered || !isDue[a.Status()] {
				m.t.Errorf("task %d gets the status %#x; answered before: %v", a.ITT(), a.Status(), x.isAnswered)
			}
			x.isAnswered = true
		case iscsi.OpReject:
			m.t.Errorf("a PDU is rejected with the reason %#x", a.Response())
		}
	}
}

// drain lets both sides do all that they owe. Then each command must have its response, and the window must be open.
func (m *mix) drain() {
	m.mu.Lock()
	m.chance = nil
	m.mu.Unlock()
	m.login.Ping()
	for m.listen(); !m.fails && (m.send() || m.pong() || m.finish()); {
		m.listen()
	}
	if m.fails {
		return
	}
	if x := m.pick(func(x *mixed) bool { return !x.isAnswered }); x != nil {
		m.t.Fatalf("task %d is never answered", x.head.ITT())
	}
	if iscsi.SNLess(m.c.max, m.c.cmdSN) {
		m.t.Fatal("the window stays closed")
	}
	var h iscsi.BHS // The window may still be narrow. The next request opens it.
	h.Init(iscsi.OpNopOut, iscsi.FlagFinal)
	h.SetTTT(iscsi.NoTag)
	m.c.send(&h, nil)
	if m.listen(); m.c.max+1-m.c.cmdSN != mixWindow {
		m.t.Errorf("the window has %d places", m.c.max+1-m.c.cmdSN)
	}
}

// startMix logs in to a server that has little memory.
func startMix(t *testing.T, r *rand.Rand) (*target.Server, *mix) {
	m := &mix{t: t, r: r, chance: rand.New(rand.NewPCG(r.Uint64(), 0)), inbox: make(chan answer, 1000)}
	p := &fakeProvider{}
	s, addr := serveInMemory(t, p, func(c *target.Config) {
		c.Queue, c.FirstBurst, c.MaxBurst, c.MaxData, c.Memory = mixWindow, mixBurst, mixBurst, 64<<10, 128<<10
		c.Provider = openWith{p, func(x *fakeNexus) target.Nexus { m.fakeNexus = x; return m }}
	})
	m.c = login(t, addr)
	m.c.w, m.c.itt = iscsi.NewWriter(m), 1<<20
	receiver := *m.c
	go func() {
		for a, err := receiver.recv(); err == nil; a, err = receiver.recv() {
			m.inbox <- a
		}
	}()
	return s, m
}

// TestMix drives sessions with a random mix of all that can happen to a task. Each time that the nexus accepts a task,
// that is either cancelled, or executed once with the bytes that were sent. It gets one answer unless it was aborted.
// In the end the whole window and all memory are free.
func TestMix(t *testing.T) {
	base := seed.Of(t)
	for i := range uint64(mixRuns) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { runMix(t, rand.New(rand.NewPCG(base, i))) })
		})
	}
}

func runMix(t *testing.T, r *rand.Rand) {
	s, m := startMix(t, r)
	small, large := s.Free()
	steps := []func(){func() { m.begin(false) }, func() { m.begin(true) }, func() { m.send() }, func() { m.finish() },
		func() { m.pong() }, func() { m.login.Ping() }, m.abort, m.reset}
	weighted := slices.Clone(steps[:1]) // Each session has its own mix.
	for i, most := range []int{12, 3, 24, 8, 4, 2, 2, 1} {
		weighted = append(weighted, slices.Repeat(steps[i:i+1], r.IntN(most+1))...)
	}
	for n := r.IntN(200); n > 0 && !m.fails; n-- {
		weighted[r.IntN(len(weighted))]()
		m.listen()
	}
	switch r.IntN(6) {
	case 0:
		var h iscsi.BHS
		h.Init(iscsi.OpLogoutReq, iscsi.FlagFinal)
		h.SetImmediate()
		m.c.send(&h, nil)
	case 1:
		dropAll(t, s, target.ErrMoved)
	default:
		m.drain()
	}
	if m.listen(); m.fails && !target.IsInterruption(m.cause) && !errors.Is(m.cause, target.ErrLogout) {
		t.Error("the session has ended:", m.cause)
	}
	m.c.conn.Close()
	for m.listen(); m.finish(); {
	}
	if x := m.pick(func(x *mixed) bool { return x.isAccepted }); x != nil {
		t.Errorf("task %d is neither executed nor cancelled", x.head.ITT())
	}
	if a, b := s.Free(); a != small || b != large || s.Backlog() != 0 {
		t.Errorf("%d and %d bytes are missing, and the backlog has %d", small-a, large-b, s.Backlog())
	}
}
