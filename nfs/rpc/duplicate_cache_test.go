package rpc

import (
	"encoding/binary"
	"hash/crc32"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/internal/xdr"
)

// TestDuplicateCache: a call that must be carried out only once is repeated over the same connection, first while it is
// in progress and then after it was answered.
func TestDuplicateCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, Limits{Calls: 2})
		c := f.dial()
		in := sunrpc.NewRecordReader(c, 8192)
		for range 3 {
			c.Write(record(1, hold, nil))
		}
		c.Write(record(2, echo, func(e *xdr.Encoder) { e.String("x") })) // The repeated calls take no places.
		if xid, _ := reply(t, in); xid != 2 {
			t.Error("answered:", xid)
		}
		f.goOn <- struct{}{}
		if xid, _ := reply(t, in); xid != 1 {
			t.Error("answered:", xid)
		}
		go c.Write(record(1, hold, nil)) // If it were carried out again, it would be held for ever.
		if xid, d := reply(t, in); xid != 1 || d.Left() != 0 {
			t.Error("answered again:", xid)
		}
		if n := f.calls.Load(); n != 2 {
			t.Error(n, "calls were done")
		}
		// A call with the same XID and other arguments is a new call, and so is the same call over another
		// connection.
		go c.Write(record(1, hold, func(e *xdr.Encoder) { e.Uint32(1) }))
		f.goOn <- struct{}{}
		reply(t, in)
		other := f.dial()
		go other.Write(record(1, hold, nil))
		f.goOn <- struct{}{}
		reply(t, sunrpc.NewRecordReader(other, 8192))
		// A call that changes nothing is carried out again.
		go c.Write(record(2, echo, func(e *xdr.Encoder) { e.String("x") }))
		reply(t, in)
		if n := f.calls.Load(); n != 5 {
			t.Error(n, "calls were done")
		}
		c.Close()
		other.Close()
		f.shutdown()
		idle(t, f.srv)
	})
}

// TestEvicted: a call is repeated after its reply was forgotten. It is not carried out, and its connection ends.
func TestEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, Limits{})
		f.srv.duplicates.max = 4
		close(f.goOn)
		c := f.dial()
		in := sunrpc.NewRecordReader(c, 8192)
		call := func(xid uint32) {
			go c.Write(record(xid, hold, nil))
			if got, _ := reply(t, in); got != xid {
				t.Error("answered:", got)
			}
		}
		const first = 1<<32 - 3 // so that the XIDs wrap around
		for xid := range uint32(6) {
			call(first + xid)
		}
		call(first + 2) // the oldest answer that is remembered
		if n, m := f.calls.Load(), len(f.srv.duplicates.entries); n != 6 || m != 4 {
			t.Error(n, "calls were done,", m, "are known")
		}
		go c.Write(record(first+1, hold, nil))
		gone(t, c)
		if n := f.calls.Load(); n != 6 {
			t.Error("a call was done again")
		}
		c = f.dial()
		in = sunrpc.NewRecordReader(c, 8192)
		call(first + 1)
		c.Close()
		f.shutdown()
	})
}

// TestDatagramsAgain: a datagram is repeated while its call is in progress.
func TestDatagramsAgain(t *testing.T) {
	f := start(t, Limits{Datagrams: 16})
	p, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go f.srv.ServePacket(p)
	c, err := net.Dial("udp", p.LocalAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(10 * time.Second))
	call := func(xid, proc uint32) uint32 {
		t.Helper()
		c.Write(record(xid, proc, func(e *xdr.Encoder) { e.String("x") })[sunrpc.MarkLen:])
		if proc == hold {
			return 0
		}
		b := make([]byte, 100)
		n, err := c.Read(b)
		if err != nil {
			t.Fatal(err)
		}
		got, err := sunrpc.ReadReply(xdr.NewDecoder(b[:n], nil))
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	call(1, hold)
	<-f.held
	for xid := range uint32(40) { // more than may be in progress at once
		call(1, hold)
		if got := call(100+xid, echo); got != 100+xid {
			t.Fatal("answered:", got)
		}
	}
	if n := f.calls.Load(); n != 41 {
		t.Error(n, "calls were begun")
	}
	close(f.goOn)
	f.shutdown()
}

func TestPayloadsWithTheSameCRCAreDifferentCalls(t *testing.T) {
	cache, seen := newDuplicateCache(), map[uint64]int{}

	for _, changed := range []int{0, 127, 128, 4091, 500 << 10, 1<<20 - 5} {
		payload := make([]byte, 1<<20)
		payload[changed] = 1
		for page := range slices.Chunk(payload, 4096) {
			binary.LittleEndian.PutUint32(page[4092:], crc32.Checksum(page[:4092], crc32.MakeTable(crc32.Castagnoli)))
		}

		sum := cache.sum(&Call{Args: xdr.NewDecoder(nil, payload)})
		if other, isKnown := seen[sum]; isKnown {
			t.Errorf("payloads that differ at %d and %d have the same hash, want different ones", other, changed)
		}
		if again := cache.sum(&Call{Args: xdr.NewDecoder(nil, slices.Clone(payload))}); again != sum {
			t.Errorf("a retransmission has the hash %x, want %x", again, sum)
		}

		seen[sum] = changed
	}
}
