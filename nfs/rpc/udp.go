package rpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/xdr"
)

// maxPacket is the largest datagram in both directions, in bytes. A longer call is truncated, and then answered as
// garbage.
const maxPacket = 8192

// ServePacket answers datagrams on p until p is closed or the server is shut down, which also closes p. It always
// returns an error; after Shutdown it is ErrShutdown. At most Limits.Datagrams calls are in progress at once. Further
// ones are dropped, and the clients repeat them.
func (s *Server) ServePacket(p net.PacketConn) error {
	s.mu.Lock()
	if s.draining.Load() {
		s.mu.Unlock()
		p.Close()
		return ErrShutdown
	}
	s.packets[p] = struct{}{}
	s.work.Add(1)
	s.mu.Unlock()
	defer s.work.Done()
	var calls sync.WaitGroup
	defer func() {
		calls.Wait()
		s.mu.Lock()
		delete(s.packets, p)
		s.mu.Unlock()
		p.Close()
	}()
	known, unknown := make(chan struct{}, s.cfg.Datagrams), make(chan struct{}, max(1, s.cfg.Datagrams/unknownPart))
	d := newDatagrams(p)
	for {
		b := make([]byte, maxPacket)
		n, e, err := d.read(b)
		switch {
		case err == nil:
		case s.draining.Load():
			return ErrShutdown
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("reading datagrams: %w", err)
		default: // for instance an ICMP error for an earlier reply
			select {
			case <-time.After(time.Millisecond):
			case <-s.ctx.Done():
			}
			continue
		}
		slots := known
		if !s.isKnown(e.client.Addr()) {
			slots = unknown
		}
		select {
		case slots <- struct{}{}:
		default:
			continue
		}
		number := s.callsRead.Add(1)
		calls.Go(func() {
			defer func() { <-slots }()
			s.serveDatagram(d, e, b[:n], number)
		})
	}
}

// serveDatagram answers one call. If that takes longer than Limits.Stall, there is no reply.
func (s *Server) serveDatagram(d datagramSocket, e datagramAddrs, b []byte, number uint64) {
	ctx, cancel := context.WithTimeoutCause(s.ctx, s.cfg.Stall, ErrStall)
	defer cancel()
	var r Reply
	c := &Call{Client: e.client, Server: e.server, Number: number}
	if err := s.serve(ctx, xdr.NewDecoder(b, nil), c, &r, true); err != nil {
		return
	}
	if len(r.data) == 0 && r.Len() <= maxPacket {
		// If the client cannot be reached, it repeats the call, or it is gone.
		_ = d.write(r.B, e)
	}
	r.free()
}

// ErrStall is the cause when a call over UDP took too long.
var ErrStall = errors.New("rpc: a datagram's answer took too long")
