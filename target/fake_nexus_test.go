package target_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/vnet"
	"github.com/pmsapp/pmsapp/target"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The commands of the fake nexus are in byte 0 of the CDB; bytes 2 to 5 are a length.
const (
	fakeRead     = 0xc1 // returns so many bytes; the value of each is its offset
	fakeWrite    = 0xc2 // accepts so many bytes
	fakeHold     = 0x01 // in CDB byte 1: the task ends only when release is called
	fakeCountAck = 0x02 // in CDB byte 1: the nexus counts the acknowledgement of the response
	fakePing     = 0x04 // in CDB byte 1: the initiator first has to answer a ping
	fakeLater    = 0x08 // in CDB byte 1: the task is postponed while the nexus is stalled
)

// fakeNexus records how it is called. Its methods must not be called concurrently; the race detector would notice.
type fakeNexus struct {
	p        *fakeProvider
	login    target.Login
	accepted int
	ending   chan struct{} // if not nil, End waits until it is closed

	mu       sync.Mutex
	written  [][]byte
	executed []uint32
	canceled []uint32
	held     []*target.Task
	cause    error
	resets   int
	stalled  atomic.Bool  // tasks with fakeLater are postponed
	stops    atomic.Int64 // number of tasks whose Stop was called

	interrupts atomic.Int64 // number of tasks whose Interrupt was called
	delivered  atomic.Int64 // number of responses that the initiator has acknowledged
}

func length(cdb []byte) int { return int(binary.BigEndian.Uint32(cdb[2:])) }

func (x *fakeNexus) Accept(t *target.Task) target.TaskNeeds {
	x.accepted++
	t.State = x.p.begun.Load()
	w := target.TaskNeeds{Postpone: t.CDB[1]&fakeLater != 0 && x.stalled.Load()}
	if t.CDB[1]&fakePing != 0 {
		w.Ping = x.login.Ping()
	}
	if t.CDB[0] == fakeRead {
		w.In = int64(length(t.CDB))
	} else {
		w.Out, w.Modifies = int64(length(t.CDB)), true
	}
	return w
}

func (x *fakeNexus) Execute(t *target.Task) {
	if x.p.answered.Load() > t.State.(int64) {
		x.p.late.Add(1)
	}
	x.mu.Lock()
	x.executed = append(x.executed, t.Tag)
	switch t.CDB[0] {
	case fakeRead:
		t.DataIn = block.Get(min(length(t.CDB), 4<<20))
		for i := range t.DataIn {
			t.DataIn[i] = pattern(i)
		}
	case fakeWrite:
		x.written = append(x.written, slices.Clone(t.DataOut))
		t.Moved = int64(length(t.CDB))
	}
	hold := t.CDB[1]&fakeHold != 0
	if t.CDB[1]&fakeCountAck != 0 {
		t.Delivered = func() { x.delivered.Add(1) }
	}
	if hold {
		x.held = append(x.held, t)
		t.Stop, t.Interrupt = func() { x.stops.Add(1) }, func() { x.interrupts.Add(1) }
	}
	x.mu.Unlock()
	if !hold {
		t.Done(t)
	}
}

func pattern(i int) byte { return byte(i>>8*31 + i) }

func (x *fakeNexus) Cancel(t *target.Task) {
	x.mu.Lock()
	x.canceled = append(x.canceled, t.Tag)
	x.mu.Unlock()
}

func (x *fakeNexus) Manage(m target.Management) (target.Response, []any, func(func(target.Response))) {
	if n, ok := m.LUN.Number(); !ok || n != 1 {
		return target.LUNDoesNotExist, nil, nil
	}
	x.mu.Lock()
	x.resets++
	x.mu.Unlock()
	if m.Function >= target.LogicalUnitReset {
		return target.FunctionComplete, []any{uint16(1)}, x.p.afterwards
	}
	return target.FunctionComplete, nil, nil
}

func (x *fakeNexus) Unit(l target.LUN) any {
	n, _ := l.Number()
	return n
}

func (x *fakeNexus) End(cause error) {
	if x.ending != nil {
		<-x.ending
	}
	x.mu.Lock()
	x.cause = cause
	x.mu.Unlock()
}

// release ends the tasks that were held.
func (x *fakeNexus) release() {
	x.mu.Lock()
	held := x.held
	x.held = nil
	x.mu.Unlock()
	for _, t := range held {
		t.Done(t)
	}
}

// releaseOne ends the oldest task that is held, as soon as there is one.
func (x *fakeNexus) releaseOne(t *testing.T) {
	t.Helper()
	eventually(t, "a task is held", func() bool { _, _, held := x.count(); return held > 0 })
	x.mu.Lock()
	task := x.held[0]
	x.held = x.held[1:]
	x.mu.Unlock()
	task.Done(task)
}

func (x *fakeNexus) count() (executed, canceled, held int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.executed), len(x.canceled), len(x.held)
}

// fakeProvider accepts or refuses logins as its fields say.
type fakeProvider struct {
	auth   iscsi.Auth
	ending chan struct{}
	refuse *target.Refusal
	keys   []iscsi.Pair
	many   int // number of targets that it reports besides the usual two

	notYet atomic.Int64                  // so many logins are refused with Refusal.Temporary,
	early  bool                          // by Credentials if this is set, otherwise by Open
	slow   atomic.Pointer[chan struct{}] // the next login waits in Credentials until this channel is closed

	afterwards func(func(target.Response)) // what Manage returns as then

	// Resets that were begun and answered. A task must not be executed after the response to a reset that began after
	// the task was accepted; late counts such tasks.
	begun, answered, late atomic.Int64

	mu    sync.Mutex
	nexus []*fakeNexus
}

func (p *fakeProvider) Credentials(l target.Login) (iscsi.Auth, error) {
	if !l.Discovery && l.Target != testTarget {
		return iscsi.Auth{}, target.ErrNoTarget
	}
	if c := p.slow.Swap(nil); c != nil {
		<-*c
	}
	if p.early && p.notYet.Add(-1) >= 0 {
		return iscsi.Auth{}, target.ErrUnavailable
	}
	return p.auth, nil
}

func (p *fakeProvider) Open(l target.Login) (target.OpenResult, error) {
	if p.refuse != nil {
		return target.OpenResult{}, p.refuse
	}
	if !p.early && p.notYet.Add(-1) >= 0 {
		return target.OpenResult{}, target.ErrUnavailable
	}
	x := &fakeNexus{p: p, login: l, ending: p.ending}
	p.mu.Lock()
	p.nexus = append(p.nexus, x)
	p.mu.Unlock()
	return target.OpenResult{Nexus: x, Keys: p.keys, Floating: l.Group == movingGroup}, nil
}

func (p *fakeProvider) Discover(l target.Login) []target.Discovered {
	portals := []target.Portal{{Addr: l.Portal, Group: 1}}
	all := []target.Discovered{{Name: testTarget, Portals: portals}, {Name: testTarget + ":2", Portals: portals}}
	for i := range p.many {
		all = append(all, target.Discovered{Name: fmt.Sprintf("%s:%d", testTarget, i+3), Portals: portals})
	}
	return all
}

func (p *fakeProvider) last() *fakeNexus {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.nexus[len(p.nexus)-1]
}

// serve starts a server with a provider until the test ends.
func serve(t testing.TB, p *fakeProvider, options ...func(*target.Config)) (*target.Server, net.Addr) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return serveAt(t, l, p, options), l.Addr()
}

// inMemory is the address of a server in a bubble.
type inMemory struct {
	net.Addr
	network *vnet.Network
}

// serveInMemory is like serve, for a test in virtual time.
func serveInMemory(t *testing.T, p *fakeProvider, options ...func(*target.Config)) (*target.Server, inMemory) {
	t.Helper()
	network := new(vnet.Network)
	l, err := network.Listen("127.0.0.1:3260")
	if err != nil {
		t.Fatal(err)
	}
	return serveAt(t, l, p, options), inMemory{l.Addr(), network}
}

func serveAt(t testing.TB, l net.Listener, p *fakeProvider, options []func(*target.Config)) *target.Server {
	t.Helper()
	cfg := target.Config{Provider: p, Tunables: target.DefaultTunables()}
	for _, o := range options {
		o(&cfg)
	}
	s, err := target.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		s.Shutdown(ctx)
		<-served
	})
	return s
}

// eventually waits until something holds.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	if !await.Within(t.Context(), 20*time.Second, holds) {
		t.Fatalf("waited in vain until %s", what)
	}
}
