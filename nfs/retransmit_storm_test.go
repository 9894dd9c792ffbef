package nfs_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/internal/xdr"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/memshare"
)

var stormWrites = flag.Int("writes", 4000, "how many WRITEs TestRetransmissions makes")

// host is a client that repeats a call if it gets no reply: twice over the same connection, then over a new one.
type host struct {
	p     *pipes
	again *atomic.Int64

	mu      sync.Mutex
	xid     uint32
	line    net.Conn
	out     chan []byte // records for the goroutine that writes to the connection
	pending map[uint32]*sent
}

type sent struct {
	record []byte
	answer chan *xdr.Decoder
}

const hostTimeout = 10 * time.Second // the client's timeout (timeo)

// connect opens a new connection, and repeats all unanswered calls over it. Called with mu.
func (h *host) connect() {
	if h.line != nil {
		h.line.Close()
		close(h.out)
	}
	line, out := h.p.dial(), make(chan []byte, 1<<12)
	h.line, h.out = line, out
	go func() {
		for r := range out {
			line.Write(r) // If that fails, the call is repeated later.
		}
	}()
	go h.read(line)
	for _, s := range h.pending {
		out <- s.record
	}
}

func (h *host) read(line net.Conn) {
	in := sunrpc.NewRecordReader(line, 1<<16)
	for {
		if _, err := in.Begin(); err != nil {
			break
		}
		rec, err := in.Rest(func([]byte) int { return 0 }, func(int) bool { return true })
		if err != nil {
			break
		}
		d := xdr.NewDecoder(bytes.Clone(rec.Head), nil)
		rec.Free()
		xid, err := sunrpc.ReadReply(d)
		if err != nil {
			panic(err)
		}
		h.mu.Lock()
		s := h.pending[xid]
		delete(h.pending, xid)
		h.mu.Unlock()
		if s != nil {
			s.answer <- d
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.line == line { // The server has closed the connection.
		h.connect()
	}
}

// call makes a call and returns its results.
func (h *host) call(prog, vers, proc uint32, args func(*xdr.Encoder)) *xdr.Decoder {
	var e xdr.Encoder
	e.Skip(sunrpc.MarkLen)
	s := &sent{answer: make(chan *xdr.Decoder, 1)}
	h.mu.Lock()
	h.xid++
	cred := sunrpc.Cred{Flavor: sunrpc.AuthSys}
	sunrpc.WriteCall(&e, sunrpc.Header{XID: h.xid, Prog: prog, Vers: vers, Proc: proc, Cred: cred}, "host")
	args(&e)
	binary.BigEndian.PutUint32(e.B, sunrpc.Mark(len(e.B)-sunrpc.MarkLen))
	s.record = e.B
	h.pending[h.xid] = s
	h.out <- s.record
	h.mu.Unlock()
	for try := 1; ; try++ {
		select {
		case d := <-s.answer:
			return d
		case <-time.After(hostTimeout):
		}
		h.mu.Lock()
		h.again.Add(1)
		if try%3 == 0 {
			h.connect()
		} else {
			h.out <- s.record
		}
		h.mu.Unlock()
	}
}

func (h *host) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.line.Close()
	close(h.out)
	h.line = nil
}

// nfs makes an NFS call and returns its status and results.
func (h *host) nfs(proc uint32, args nfs3.Args) (nfs3.Status, *xdr.Decoder) {
	d := h.call(nfs3.Program, nfs3.Version, proc, args.Encode)
	return nfs3.Status(d.Uint32()), d
}

// contents reads a short file.
func (h *host) contents(t *testing.T, f nfs3.Handle) string {
	s, d := h.nfs(nfs3.ProcRead, &nfs3.ReadArgs{File: f, Count: 100})
	if s != nfs3.OK {
		t.Error("READ:", s)
	}
	if d.Bool() {
		d.Fixed(make([]byte, 84))
	}
	d.Uint32()
	d.Bool()
	return d.String(100)
}

// user works with one file of a host. It makes each change after the one before was answered.
type user struct {
	*host
	t    *testing.T
	rnd  *rand.Rand
	root nfs3.Handle
	file nfs3.Handle
	name string
	has  string // the content of the file if everything that was answered has been carried out, and nothing else
}

func (u *user) want(what string, got, want nfs3.Status) {
	if got != want {
		u.t.Errorf("%s of %s: %v, want %v", what, u.name, got, want)
	}
}

// step makes one change, and checks that the answered ones are still there.
func (u *user) step(n int) {
	at := func(suffix string) nfs3.DirOp { return nfs3.DirOp{Dir: u.root, Name: u.name + suffix} }
	switch u.rnd.IntN(12) {
	case 0:
		s, _ := u.nfs(nfs3.ProcSetattr, &nfs3.SetattrArgs{File: u.file, Attr: nfs3.SetAttr{Size: new(uint64(0))}})
		u.want("SETATTR", s, nfs3.OK)
		u.has = ""
	case 1:
		s, _ := u.nfs(nfs3.ProcCreate, &nfs3.CreateArgs{Where: at("a"), How: nfs3.Guarded, Attr: mode(0o600)})
		u.want("CREATE", s, nfs3.OK)
		s, _ = u.nfs(nfs3.ProcRename, &nfs3.RenameArgs{From: at("a"), To: at("b")})
		u.want("RENAME", s, nfs3.OK)
		s, _ = u.nfs(nfs3.ProcRemove, new(at("b")))
		u.want("REMOVE", s, nfs3.OK)
	case 2:
		l := lockCall{proc: 2, host: u.name, owner: u.name, pid: 1, len: 1, exclusive: true}
		for _, l.proc = range []uint32{2, 4, 2, 1, 4} { // The TEST comes from another owner.
			if l.proc == 1 {
				l.owner += "'"
			}
			d := u.call(100021, 4, l.proc, l.encode(u.file))
			d.String(64)
			if stat := d.Uint32(); (stat != 0) != (l.proc == 1) {
				u.t.Errorf("NLM's procedure %d for %s: %d", l.proc, u.name, stat)
			}
			l.owner = u.name
		}
	}
	text := fmt.Sprintf("%06d", n)
	s, _ := u.nfs(nfs3.ProcWrite, &nfs3.WriteArgs{File: u.file, Count: uint32(len(text)), Stable: nfs3.FileSync,
		Data: []byte(text)})
	u.want("WRITE", s, nfs3.OK)
	u.has = text
}

// TestRetransmissions: the calls of several hosts are held up again and again, and are repeated over the same
// connection and over new ones. Data that was overwritten never comes back, and no call gets the reply to another one.
// This command makes more writes:
//
//	go test ./nfs -run TestRetransmissions -writes 100000
func TestRetransmissions(t *testing.T) {
	const hosts, files = 4, 24
	synctest.Test(t, func(t *testing.T) {
		p := &pipes{conns: make(chan net.Conn), done: make(chan struct{})}
		share, exports := memshare.New(shareSize), &memshare.Exports{}
		exports.Set(nfs.Export{Path: "/vol", ID: ids.Volume{1}, Share: share, Rules: []nfs.Rule{{Clients: everybody}}})
		srv, err := nfs.New(nfs.Config{Exports: exports, Ports: nfs.Ports{NFS: 1, Mount: 1, Portmap: 1}})
		if err != nil {
			t.Fatal(err)
		}
		go srv.Serve(p)
		begin := time.Now()
		var mu sync.Mutex
		rnd := rand.New(rand.NewPCG(1, 2))
		share.Before(func(ctx context.Context, _ string) error {
			mu.Lock()
			wait := time.Duration(rnd.IntN(20)) * time.Millisecond
			if rnd.IntN(50) == 0 {
				wait = time.Duration(rnd.Int64N(int64(2 * hostTimeout)))
			}
			mu.Unlock()
			// The server answers nothing during this time.
			if into := time.Since(begin) % time.Minute; into < 25*time.Second {
				wait += 25*time.Second - into
			}
			select {
			case <-time.After(wait):
				return nil
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		})
		var again, old, left atomic.Int64
		left.Store(int64(*stormWrites))
		var all sync.WaitGroup
		var machines []*host
		for i := range hosts {
			h := &host{p: p, again: &again, xid: uint32(i) << 24, pending: map[uint32]*sent{}}
			h.connect()
			machines = append(machines, h)
			s, d := h.mount()
			if s != nfs3.OK {
				t.Fatal("MNT:", s)
			}
			root := nfs3.Handle(d.String(nfs3.MaxHandle))
			for j := range files {
				all.Go(func() {
					u := &user{host: h, t: t, rnd: rand.New(rand.NewPCG(uint64(i), uint64(j))), root: root,
						name: fmt.Sprintf("%d-%d", i, j)}
					s, d := h.nfs(nfs3.ProcCreate, &nfs3.CreateArgs{Where: at(root, u.name), How: nfs3.Guarded,
						Attr: mode(0o600)})
					u.want("CREATE", s, nfs3.OK)
					d.Bool()
					u.file = nfs3.Handle(d.String(nfs3.MaxHandle))
					for n := left.Add(-1); n >= 0; n = left.Add(-1) {
						u.step(int(n))
						if u.rnd.IntN(4) == 0 {
							time.Sleep(time.Duration(u.rnd.Int64N(int64(hostTimeout))))
						}
						if got := u.contents(t, u.file); got != u.has {
							old.Add(1)
							t.Errorf("%s has %q, the answered WRITE was of %q", u.name, got, u.has)
						}
					}
				})
			}
		}
		all.Wait()
		t.Logf("%d WRITEs, %d calls sent again, %d times old bytes; %v passed",
			*stormWrites, again.Load(), old.Load(), time.Since(begin))
		if again.Load() == 0 {
			t.Error("nothing was sent again")
		}
		for _, h := range machines {
			h.close()
		}
		if err := srv.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

func (h *host) mount() (nfs3.Status, *xdr.Decoder) {
	d := h.call(nfs3.MountProgram, 3, 1, func(e *xdr.Encoder) { e.String("/vol") })
	return nfs3.Status(d.Uint32()), d
}
