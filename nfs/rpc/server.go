package rpc

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/accept"
)

// Server serves RPC programs on any number of listeners and packet connections.
type Server struct {
	cfg        Config
	log        *slog.Logger
	programs   map[uint32]Program
	incoming   *memoryBudget // memory for calls
	outgoing   *memoryBudget // memory for the data of replies
	ctx        context.Context
	end        context.CancelCauseFunc
	draining   atomic.Bool  // Shutdown was called
	idle       atomic.Int32 // goroutines of connections that wait for a call
	answers    sync.Pool    // unused answers
	duplicates *duplicateCache
	callsRead  atomic.Uint64 // how many calls were read (Call.Number)
	probing    sync.Mutex    // held by IsClientAlive

	beforeClose func(net.Conn) // may be nil

	mu        sync.Mutex // guards the fields below
	listeners map[net.Listener]struct{}
	packets   map[net.PacketConn]struct{}
	conns     map[*conn]struct{}
	accepted  uint64 // how many connections were accepted (Call.Conn)
	unknown   int    // connections in conns whose clients were unknown when they came
	perClient map[netip.Addr]*client
	work      sync.WaitGroup // all goroutines of the server
}

// New returns a Server. It starts no goroutine.
func New(cfg Config) (*Server, error) {
	cfg.Limits = cfg.Limits.withDefaults()
	if err := cfg.Limits.Validate(); err != nil {
		return nil, err
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.AlignedOffset == nil {
		cfg.AlignedOffset = func([]byte) int { return 0 }
	}
	s := &Server{cfg: cfg, log: cfg.Log, programs: map[uint32]Program{}, incoming: newMemoryBudget(cfg.Memory),
		outgoing: newMemoryBudget(cfg.Memory), listeners: map[net.Listener]struct{}{},
		packets: map[net.PacketConn]struct{}{},
		conns:   map[*conn]struct{}{}, perClient: map[netip.Addr]*client{}, duplicates: newDuplicateCache()}
	for _, p := range cfg.Programs {
		if _, twice := s.programs[p.Number]; twice || p.Serve == nil || p.Low > p.High {
			return nil, fmt.Errorf("%w: program %d is there twice, or incomplete", ErrConfig, p.Number)
		}
		s.programs[p.Number] = p
	}
	s.ctx, s.end = context.WithCancelCause(context.Background())
	return s, nil
}

// Serve accepts connections on l until l is closed or the server is shut down, which also closes l. It always returns
// an error; after Shutdown it is ErrShutdown.
func (s *Server) Serve(l net.Listener) error {
	s.mu.Lock()
	if s.draining.Load() {
		s.mu.Unlock()
		l.Close()
		return ErrShutdown
	}
	s.listeners[l] = struct{}{}
	s.work.Add(1)
	s.mu.Unlock()
	defer s.work.Done()
	defer func() {
		s.mu.Lock()
		delete(s.listeners, l)
		s.mu.Unlock()
		l.Close()
	}()
	err := accept.Loop(l, s.log, s.ctx.Done(), s.start)
	if s.draining.Load() {
		return ErrShutdown
	}
	return err
}

// client has the open connections of one client address.
type client struct {
	open   list.List     // of *conn, in the order in which they were accepted; guarded by Server.mu
	oldest atomic.Uint64 // the number of the first connection in open
}

// refusal returns why a client may not open a further connection, or nil if it may. Called with mu.
func (s *Server) refusal(client netip.Addr, known bool) *Refusal {
	all, most, mostOwn := len(s.conns)-s.unknown, s.cfg.Connections, s.cfg.PerClient
	if !known {
		all, most, mostOwn = s.unknown, s.cfg.Unknown, s.cfg.PerUnknown
	}
	own := 0
	if c := s.perClient[client]; c != nil {
		own = c.open.Len()
	}
	switch {
	case own >= mostOwn:
		return &Refusal{Client: client, Known: known, PerClient: true, Open: own}
	case all >= most:
		return &Refusal{Client: client, Known: known, Open: all}
	}
	return nil
}

// start starts the goroutine of a new connection, unless there are too many connections.
func (s *Server) start(nc net.Conn) {
	from := addrPort(nc.RemoteAddr())
	known := s.isKnown(from.Addr())
	s.mu.Lock()
	refused := s.refusal(from.Addr(), known)
	if refused != nil || s.draining.Load() {
		s.mu.Unlock()
		nc.Close()
		if refused != nil {
			s.log.Warn("connection refused: too many are open", "client", from.String(), "known", known, "open",
				refused.Open)
			if s.cfg.Refused != nil {
				s.cfg.Refused(*refused)
			}
		}
		return
	}
	s.accepted++
	c := &conn{srv: s, net: nc, client: from, jobs: make(chan job), number: s.accepted, known: known,
		wasUnknown: !known, evicted: &evictedXIDs{}, slots: make(chan struct{}, s.cfg.Calls)}
	if !known {
		s.unknown++
		for range s.cfg.Calls - unknownCalls {
			c.slots <- struct{}{} // isKnown removes these entries when the client is known.
		}
	}
	c.ctx, c.end = s.newConnContext(nc)
	s.conns[c] = struct{}{}
	if c.siblings = s.perClient[from.Addr()]; c.siblings == nil {
		c.siblings = &client{}
		c.siblings.oldest.Store(c.number)
		s.perClient[from.Addr()] = c.siblings
	}
	c.place = c.siblings.open.PushBack(c)
	s.work.Add(1)
	s.mu.Unlock()
	go func() {
		defer s.work.Done()
		cause := c.run()
		s.forget(c)
		level := slog.LevelInfo
		if errors.Is(cause, errGone) {
			level = slog.LevelDebug
		}
		s.log.Log(context.Background(), level, "connection ended", "client", from.String(), "cause", cause)
	}()
}

// isKnown tells whether a client's address is known (Config.Known).
func (s *Server) isKnown(client netip.Addr) bool { return s.cfg.Known == nil || s.cfg.Known(client) }

// forget removes a connection that has ended from the tables.
func (s *Server) forget(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	if c.wasUnknown {
		s.unknown--
	}
	c.siblings.open.Remove(c.place)
	if first := c.siblings.open.Front(); first != nil {
		c.siblings.oldest.Store(first.Value.(*conn).number)
	} else {
		delete(s.perClient, c.client.Addr())
	}
}

// Drop ends all connections with a cause. Their calls get no reply. It does not wait for the end.
func (s *Server) Drop(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.end(cause)
		c.net.Close()
	}
}

// Shutdown stops accepting connections and reading calls. It waits until all calls that were read are answered, or
// until ctx is done, and then ends what is left. It returns when all goroutines of the server have ended. If calls
// were left unanswered, it returns the cause of ctx.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.draining.Store(true)
	for l := range s.listeners {
		l.Close()
	}
	for p := range s.packets {
		p.SetReadDeadline(time.Unix(1, 0))
	}
	for c := range s.conns {
		c.net.SetReadDeadline(time.Unix(1, 0))
	}
	s.mu.Unlock()
	ended := make(chan struct{})
	go func() {
		s.work.Wait()
		close(ended)
	}()
	var err error
	select {
	case <-ended:
	case <-ctx.Done():
		err = context.Cause(ctx)
		s.end(ErrShutdown)
		s.Drop(ErrShutdown)
		<-ended
	}
	s.end(ErrShutdown)
	return err
}

func addrPort(a net.Addr) netip.AddrPort {
	var ap netip.AddrPort
	switch t := a.(type) {
	case *net.TCPAddr:
		ap = t.AddrPort()
	case *net.UDPAddr:
		ap = t.AddrPort()
	}
	return netip.AddrPortFrom(ap.Addr().Unmap().WithZone(""), ap.Port())
}
