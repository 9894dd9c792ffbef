package rpc

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"net/netip"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/internal/xdr"
)

// Program answers the calls of one RPC program.
type Program struct {
	Number    uint32
	Low, High uint32 // the supported versions
	UDP       bool   // the program is also available over UDP
	// Serve carries out a call and writes its results to the Reply. If it returns a sunrpc.AcceptStat or a
	// sunrpc.AuthStat, that is sent as the reply. With any other error there is no reply, and the connection is
	// closed. The context ends with the connection. Serve is called by many goroutines at once.
	Serve func(context.Context, *Call, *Reply) error
	// NonIdempotent returns true for procedures that must not be carried out again if their call is repeated over the
	// same connection or from the same UDP port. It may be nil. The replies of these procedures are cached, so they
	// must not use Reply.Data, and must have at most 1 KiB.
	NonIdempotent func(proc uint32) bool
}

// Call is a call that is being served. It must not be used after Serve has returned.
type Call struct {
	sunrpc.Header
	Args   *xdr.Decoder
	Client netip.AddrPort
	Server netip.AddrPort // the address that the client has called
	// Conn is the number of the connection, in the order in which connections were accepted, beginning with 1. It is
	// 0 for a datagram. HasOlderConn means that an older connection from the same client address is still open.
	Conn         uint64
	HasOlderConn bool
	// Number says in which order calls were read, over all sockets. Calls are served in parallel, so a later call may
	// be finished first.
	Number uint64

	evicted    *evictedXIDs // nil for a datagram
	isRetained bool
}

// RetainArgs keeps the memory of the arguments from being reused, because somebody reads it after Serve has returned.
func (c *Call) RetainArgs() { c.isRetained = true }

// Reply collects the results of a call: the XDR-encoded fields, followed by an optional bulk payload (Reply.Data).
type Reply struct {
	xdr.Encoder
	data    []byte // set by Data
	flow    uint64 // set by BelongsTo
	out     *conn  // nil for datagrams
	reserve int64  // bytes of outgoing memory that Reserve has taken
}

// Reserve waits until n bytes of memory are available for the results, or ctx is done. A procedure with more than a
// few KiB of results calls it once, before it allocates them.
func (r *Reply) Reserve(ctx context.Context, n int) error {
	if r.out == nil || r.reserve != 0 {
		return nil
	}
	want := min(int64(n), r.out.srv.outgoing.share)
	if err := r.out.srv.outgoing.take(ctx, r.out, want); err != nil {
		return err
	}
	r.reserve = want
	return nil
}

// Data appends a byte string with its length to the results. Nothing may follow it. p is a buffer of package block,
// and belongs to the reply from now on.
func (r *Reply) Data(p []byte) {
	r.Uint32(uint32(len(p)))
	r.data = p
}

// BelongsTo names the file whose data the reply has. The files of a connection get equal shares of its link.
func (r *Reply) BelongsTo(file []byte) { r.flow = uint64(crc32.ChecksumIEEE(file)) }

func (r *Reply) free() {
	block.Put(r.data)
	r.data = nil
}

// Config is what New needs to make a Server.
type Config struct {
	Programs []Program
	Log      *slog.Logger // nil: nothing is logged
	// AlignedOffset, if not nil, is called with the first bytes of a long RPC record. It returns the offset of a
	// payload that should be aligned in memory, or 0.
	AlignedOffset func([]byte) int
	// Known tells whether a client's address is one that the server expects, such as one with access to an export. If
	// it is nil, all clients are known. Unknown clients may call, too, but have separate limits, so that they do not
	// affect the known ones.
	Known func(netip.Addr) bool
	// Refused, if not nil, is called for each connection that was closed at once because too many connections are open.
	// It must not block.
	Refused func(Refusal)
	Limits
}

// Refusal describes a connection that was refused because as many connections are open as the limit allows. Open is
// their number. If PerClient is set, the limit for one client address was reached. Otherwise the limit that was reached
// is Limits.Connections if Known is set, and Limits.Unknown if not.
type Refusal struct {
	Client    netip.Addr
	Known     bool
	PerClient bool
	Open      int
}

func (r Refusal) String() string {
	switch {
	case r.PerClient:
		return fmt.Sprintf("%s has %d NFS connections open, as many as one address may have", r.Client, r.Open)
	case r.Known:
		return fmt.Sprintf("%d NFS connections of all clients are open, as many as there may be; %s wanted one more",
			r.Open, r.Client)
	}
	return fmt.Sprintf("%d NFS connections of addresses that no share is exported to are open, as many as there may "+
		"be; "+
		"%s wanted one more", r.Open, r.Client)
}

// Limits bound the resources that clients can consume on a Server. Fields that are 0 get the value of DefaultLimits.
type Limits struct {
	Connections int           // open connections of all known clients
	PerClient   int           // open connections of one known client address
	Unknown     int           // open connections of all unknown clients
	PerUnknown  int           // open connections of one unknown client address
	Calls       int           // calls of one connection in progress
	Record      int           // bytes of one call
	Memory      int64         // bytes for all calls in progress, and as much again for replies (see memoryBudget.fits)
	Idle        time.Duration // a connection without calls is closed after this time
	Stall       time.Duration // the time for receiving the rest of a call, and for sending replies
	Datagrams   int           // datagrams of one socket in progress
}

// DefaultLimits returns limits for hosts that open a connection for each disk of their guests, as QEMU does, with
// several hundred disks each and several hosts behind one address. An idle connection takes about 10 KiB.
func DefaultLimits() Limits {
	return Limits{Connections: 16384, PerClient: 4096, Unknown: 1024, PerUnknown: 64, Calls: 128,
		Record: 1<<20 + 4096, Memory: 128 << 20, Idle: 15 * time.Minute, Stall: 30 * time.Second, Datagrams: 256}
}

// Limits for clients that the server does not expect (Config.Known).
const (
	unknownRecord = 4096 // bytes
	unknownCalls  = 4    // calls of one connection in progress
	unknownPart   = 4    // they get this fraction of the datagrams: one quarter
)

// ErrConfig is returned for an invalid Config.
var ErrConfig = errors.New("rpc: invalid configuration")

func (l Limits) withDefaults() Limits {
	d := DefaultLimits()
	for _, f := range []struct{ have, def *int }{{&l.Connections, &d.Connections}, {&l.PerClient, &d.PerClient},
		{&l.Unknown, &d.Unknown}, {&l.PerUnknown, &d.PerUnknown}, {&l.Calls, &d.Calls}, {&l.Record, &d.Record},
		{&l.Datagrams, &d.Datagrams}} {
		if *f.have == 0 {
			*f.have = *f.def
		}
	}
	for _, f := range []struct{ have, def *time.Duration }{{&l.Idle, &d.Idle}, {&l.Stall, &d.Stall}} {
		if *f.have == 0 {
			*f.have = *f.def
		}
	}
	if l.Memory == 0 {
		l.Memory = d.Memory
	}
	return l
}

// Validate checks that all limits are in their ranges.
func (l Limits) Validate() error {
	if l.Connections < 1 || l.PerClient < 1 || l.Unknown < 1 || l.PerUnknown < 1 || l.Calls < 1 ||
		l.Record < unknownRecord || l.Memory < 8*int64(l.Record) || l.Idle <= 0 || l.Stall <= 0 || l.Datagrams < 1 {
		return fmt.Errorf("%w: a limit is out of its range", ErrConfig)
	}
	return nil
}
