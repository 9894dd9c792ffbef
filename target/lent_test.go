package target_test

import (
	"bytes"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/vtime"
	"github.com/pmsapp/pmsapp/internal/vtime/vnet"
	"github.com/pmsapp/pmsapp/target"
)

// diskJob is work that a nexus would otherwise give to a worker: it ends the task, after a pause if hang is set.
type diskJob struct {
	t    *target.Task
	hang chan struct{} // if not nil, the job waits until it is closed
	in   chan struct{} // receives a value when the job begins to wait
}

func (j *diskJob) Run() {
	if j.hang != nil {
		j.in <- struct{}{}
		<-j.hang
	}
	j.t.Done(j.t)
}

// lendNexus lets the reader execute tasks when it is lent.
type lendNexus struct {
	*fakeNexus
	lent  atomic.Int64
	hangs chan *diskJob // the next job that the reader takes is replaced by one from here
}

func (x *lendNexus) Execute(t *target.Task) {
	if t.CDB[0] == fakeWrite {
		t.Moved = int64(length(t.CDB))
	}
	j := &diskJob{t: t}
	if t.Lent != nil {
		select {
		case h := <-x.hangs:
			h.t, j = t, h
		default:
		}
	}
	if t.Lent.Offer(j) {
		x.lent.Add(1)
		return
	}
	go j.Run()
}

// lendProvider makes a lendNexus for each session.
type lendProvider struct {
	*fakeProvider
	x *lendNexus
}

func (p *lendProvider) Open(l target.Login) (target.Opened, error) {
	o, err := p.fakeProvider.Open(l)
	if err != nil {
		return o, err
	}
	p.x = &lendNexus{fakeNexus: o.Nexus.(*fakeNexus), hangs: make(chan *diskJob, 1)}
	o.Nexus = p.x
	return o, nil
}

// lendingServer is for tests in virtual time, because the reader is replaced when it is lent for long.
func lendingServer(t *testing.T) (*target.Server, *lendNexus, *client) {
	p := &lendProvider{fakeProvider: &fakeProvider{}}
	s, addr := serveInMemory(t, p.fakeProvider, func(c *target.Config) { c.Provider = p })
	c := login(t, addr)
	return s, p.x, c
}

// oneByOne sends n writes, each after the answer to the one before. The client's ExpStatSN acknowledges that answer.
func oneByOne(c *client, n int) {
	c.t.Helper()
	for range n {
		if a := c.write(make([]byte, 512)); a.Status() != 0 {
			c.t.Fatal(a.Status())
		}
	}
}

// hang lets the next task that the lent reader executes wait until the returned function is called.
func hang(c *client, x *lendNexus) (let func()) {
	c.t.Helper()
	j := &diskJob{hang: make(chan struct{}), in: make(chan struct{}, 1)}
	x.hangs <- j
	c.send(writeCommand(512, true), make([]byte, 512))
	select {
	case <-j.in:
	case <-time.After(patience):
		c.t.Fatal("the reader is never lent")
	}
	return func() { close(j.hang) }
}

// TestLentReader: if commands come one by one, the reader executes them itself. If the initiator has several commands
// in flight, it does not.
func TestLentReader(t *testing.T) {
	vtime.Test(t, func(t *testing.T) {
		_, x, c := lendingServer(t)
		oneByOne(c, 100)
		if n := x.lent.Load(); n < 80 {
			t.Errorf("the reader was lent to %d of 100", n)
		}
		was := x.lent.Load()
		for range 50 {
			for range 4 {
				c.send(writeCommand(512, true), make([]byte, 512))
			}
			for range 4 {
				if a := c.expect(iscsi.OpSCSIResponse); a.Status() != 0 {
					t.Fatal(a.Status())
				}
			}
		}
		if n := x.lent.Load() - was; n > 2 { // At most the first: then it is noticed that others follow.
			t.Errorf("the reader was lent to %d of 200 that came together", n)
		}
	})
}

// TestLentReaderHangs: while the lent reader waits for a disk, another goroutine becomes the reader, answers, and
// executes commands.
func TestLentReaderHangs(t *testing.T) {
	vtime.Test(t, func(t *testing.T) {
		_, x, c := lendingServer(t)
		oneByOne(c, 40)
		let := hang(c, x)
		began := time.Now()
		c.ping()
		if d := time.Since(began); d > 2*time.Second {
			t.Errorf("a ping took %v", d)
		}
		c.send(writeCommand(512, true), make([]byte, 512)) // The second reader executes it.
		c.expect(iscsi.OpSCSIResponse)
		let()
		c.expect(iscsi.OpSCSIResponse) // the answer to the command that had to wait
		oneByOne(c, 200)
		let = hang(c, x) // The same again, with the second reader.
		c.ping()
		let()
		c.expect(iscsi.OpSCSIResponse)
		oneByOne(c, 40)
	})
}

// TestLentReaderEnds: a session can end, and its initiator port can log in again, although the lent reader waits for
// a disk. What the disk answers later is not sent.
func TestLentReaderEnds(t *testing.T) {
	vtime.Test(t, func(t *testing.T) {
		s, x, c := lendingServer(t)
		oneByOne(c, 40)
		let := hang(c, x)
		defer let()
		again := login(t, c.addr)
		again.ping()
		if !errors.Is(x.cause, target.ErrReinstated) {
			t.Error(x.cause)
		}
		if n := len(s.Sessions()); n != 1 {
			t.Errorf("%d sessions", n)
		}
		c.closed()
	})
}

// TestLentReaderAnswers: the reader sends the same answers as the writer would.
func TestLentReaderAnswers(t *testing.T) {
	_, addr := serve(t, &fakeProvider{})
	c := login(t, addr)
	for i := range 60 {
		n := []int{512, 4096, 60 << 10, 300 << 10}[i%4]
		data, last := c.read(n)
		want := make([]byte, n)
		for k := range want {
			want[k] = pattern(k)
		}
		if !bytes.Equal(data, want) || last.Status() != 0 {
			t.Fatalf("read %d of %d bytes: %d, status %d", i, n, len(data), last.Status())
		}
	}
}

// TestLentReaderSlowInitiator: an initiator that reads nothing for a while gets all answers in the end, although the
// reader began to send one and the writer has to finish it.
func TestLentReaderSlowInitiator(t *testing.T) {
	_, addr := serve(t, &fakeProvider{})
	c := login(t, addr)
	oneByOne(c, 40)
	c.conn.(*net.TCPConn).SetReadBuffer(128 << 10)
	const n = 40
	for range n {
		c.send(readCommand(64<<10), nil)
	}
	<-time.After(200 * time.Millisecond) // Meanwhile the answers fill the connection's buffers.
	for range n {
		for {
			if a := c.expect(iscsi.OpDataIn); a.Has(iscsi.FlagStatus) {
				break
			}
		}
	}
}

// TestLentReaderLeaves: the reader has sent a part of an answer, and the session ends before the writer can send the
// rest. The memory of that answer is freed.
func TestLentReaderLeaves(t *testing.T) {
	srv, addr := serve(t, &fakeProvider{})
	small, large := srv.Free()
	c := login(t, addr)
	oneByOne(c, 4)
	if n := srv.LeaveHalfSent(64 << 10); n != 1 {
		t.Fatal(n, "sessions")
	}
	if err := srv.DropSessions(t.Context(), func(target.SessionInfo) bool {
		return true
	}, errors.New("the host is gone")); err != nil {
		t.Fatal(err)
	}
	if s, l := srv.Free(); s != small || l != large {
		t.Errorf("%d and %d bytes were not given back", small-s, large-l)
	}
}

// elsewhereNexus ends each task on a goroutine of its own, when all others are waiting again.
type elsewhereNexus struct{ *fakeNexus }

func (x elsewhereNexus) Execute(t *target.Task) {
	t.Moved = int64(length(t.CDB))
	time.AfterFunc(time.Microsecond, func() { t.Done(t) })
}

// TestAnswerWithoutWriter: if commands come one by one, the goroutine that ends a command also sends its answer.
func TestAnswerWithoutWriter(t *testing.T) {
	vtime.Test(t, func(t *testing.T) {
		p := &fakeProvider{}
		elsewhere := func(x *fakeNexus) target.Nexus { return elsewhereNexus{x} }
		var network vnet.Network
		l, err := network.Listen("127.0.0.1:3260")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		s, _ := serveInMemory(t, p, func(c *target.Config) { c.Provider = openWith{p, elsewhere} })
		c := dial(t, inMemory{l.Addr(), &network})
		accepted, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		conn := vnet.NewDirect(t, accepted)
		go s.ServeConn(conn)
		if err := c.tryLogin(loginConfig(), 0); err != nil {
			t.Fatal(err)
		}
		oneByOne(c, 40)
		before := conn.Writes.Load()
		const commands = 200
		oneByOne(c, commands)
		if n := conn.Writes.Load() - before; n > 0 {
			t.Errorf("the writer had to send %d times for %d commands", n, commands)
		}
	})
}

// openWith is a Provider whose nexuses are made by a function.
type openWith struct {
	*fakeProvider
	nexus func(*fakeNexus) target.Nexus
}

func (p openWith) Open(l target.Login) (target.Opened, error) {
	o, err := p.fakeProvider.Open(l)
	if err == nil {
		o.Nexus = p.nexus(o.Nexus.(*fakeNexus))
	}
	return o, err
}
