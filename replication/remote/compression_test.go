package remote

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// partlyRandom returns n bytes that begin with some random ones, and end with zeros.
func partlyRandom(n, random int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b[:random]) // it never fails
	return b
}

func TestCompressedDataIsPaddedWithZerosToWholeBlocks(t *testing.T) {
	for _, n := range []int{minCompressed, 64<<10 + 512, 1 << 20, MaxTransfer} {
		plain := partlyRandom(n, n/3)
		used := compress(plain)
		copy(used, partlyRandom(len(used), len(used)))
		block.Put(used)

		b := compress(plain)
		padding := b[compressedHeadLen+binary.BigEndian.Uint32(b):]
		if len(b)%4096 != 0 || len(padding) >= 4096 || !bytes.Equal(padding, make([]byte, len(padding))) {
			t.Errorf("%d bytes became %d, expected a multiple of 4096 that is padded with zeros", n, len(b))
		}
		if got, err := decompress(b, n); err != nil || !bytes.Equal(got, plain) {
			t.Errorf("expected %d bytes to come back, got %d and %v", n, len(got), err)
		}
		if _, err := decompress(b, n-1); !errors.Is(err, errCorrupt) {
			t.Errorf("expected %d bytes to exceed a limit of one less, got %v", n, err)
		}
	}
}

func TestDataThatHardlyShrinksStaysPlain(t *testing.T) {
	if b := compress(partlyRandom(1<<20, 900<<10)); b != nil {
		t.Errorf("expected no compressed form, got %d bytes", len(b))
	}
}

func TestNoFlippedBitChangesDecompressedData(t *testing.T) {
	plain := partlyRandom(minCompressed, 300)
	b := compress(plain)

	for bit := range 8 * 400 {
		b[bit/8] ^= 1 << (bit % 8)
		if got, err := decompress(b, len(plain)); err == nil && !bytes.Equal(got, plain) {
			t.Fatalf("bit %d has changed the data, expected an error", bit)
		}
		b[bit/8] ^= 1 << (bit % 8)
	}
}

// FuzzDecompress looks for input that panics or exceeds the limit, and for data that does not come back.
func FuzzDecompress(f *testing.F) {
	f.Add(compress(partlyRandom(minCompressed, 100))[:200], uint16(minCompressed))
	f.Add([]byte{3: 5, 12: 0xff, 0xff, 0xff, 0xff, 0x0f}, uint16(512)) // it claims 4 GiB
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 12: 0}, uint16(0))
	f.Fuzz(func(t *testing.T, b []byte, limit uint16) {
		if plain, _ := decompress(b, int(limit)); len(plain) > int(limit) {
			t.Fatalf("got %d bytes, expected at most %d", len(plain), limit)
		}

		plain := append(bytes.Repeat(b[:min(len(b), 4096)], 3), make([]byte, minCompressed)...)
		if got, err := decompress(compress(plain), len(plain)); err != nil || !bytes.Equal(got, plain) {
			t.Fatalf("expected %d bytes to come back, got %d and %v", len(plain), len(got), err)
		}
	})
}

// fullLink is a connection that always reports a backlog, and counts the bytes in both directions.
type fullLink struct {
	net.Conn
	moved atomic.Int64
}

func (*fullLink) Backlog() (unsent int, rate uint64) { return 1 << 20, 1 }
func (*fullLink) LimitUnsent(int)                    {}
func (*fullLink) LimitUnread(int)                    {}

func (l *fullLink) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b)
	l.moved.Add(int64(n))
	return n, err
}

func (l *fullLink) Write(b []byte) (int, error) {
	l.moved.Add(int64(len(b)))
	return l.Conn.Write(b)
}

const testLen = 256 << 10

// openFull returns a session that has found its link full. It treats the link as encrypted.
func openFull(t *testing.T, n *fakeNode, compressesGuests func() bool) (*Session, *fullLink) {
	link, cfg := new(fullLink), serve(t, n).cfg
	cfg.Dial = func(ctx context.Context, network, address string) (_ net.Conn, err error) {
		link.Conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return link, err
	}
	cfg.CompressesGuests, cfg.TLS = compressesGuests, func(ids.Node) (*tls.Config, error) { return nil, nil }
	d := NewDialer(cfg)
	d.cfg.TLS = nil // the test's target has no TLS

	s := open(t, d, 1)
	for !s.in.IsLinkFull() {
		if c := call(s, withData(peer.Command{Kind: peer.Write})); c.Err != nil {
			t.Fatal(c.Err)
		}
	}
	return s, link
}

// withData adds compressible data to a command, or a buffer for it.
func withData(c peer.Command) peer.Command {
	c.Len = testLen
	switch {
	case c.Kind == peer.PatchSnapshotCopy:
		c.Len = peer.MaxPatch
		c.Patch = &peer.Patch{Digests: make([]peer.Digest, c.Len/4096), Blocks: partlyRandom(peer.MaxPatch, 4096)}
	case c.Kind.Reads():
		c.Data = bytes.Repeat([]byte{1}, testLen)
	default:
		c.Data = partlyRandom(testLen, testLen/4)
	}
	return c
}

func TestEncryptedLinkCompressesCopiesAndOnlyAllowedGuests(t *testing.T) {
	copies := []peer.Command{{Kind: peer.Write, KeepReserve: true},
		{Kind: peer.Read, Background: true, Resyncs: true}, {Kind: peer.ReadSnapshot, Background: true},
		{Kind: peer.FillSnapshotCopy}, {Kind: peer.PatchSnapshotCopy}}
	guests := []peer.Command{{Kind: peer.Write}, {Kind: peer.Read}, {Kind: peer.ReadSnapshot},
		{Kind: peer.Write, Background: true}, {Kind: peer.Read, Background: true}} // as in a reconciliation

	for _, isOld := range []bool{false, true} {
		var isAllowed atomic.Bool
		n := &fakeNode{data: make([]byte, testLen), old: isOld}
		s, link := openFull(t, n, isAllowed.Load)

		check := func(commands []peer.Command, want bool) {
			for _, c := range commands {
				before := link.moved.Load()
				done := call(s, withData(c))
				if got := link.moved.Load()-before < done.Len/2; got != want || done.Err != nil {
					t.Errorf("old node: %v, allowed: %v, kind %d: compressed is %v (%v), expected %v", isOld,
						isAllowed.Load(), c.Kind, got, done.Err, want)
				}
				if c.Kind.HasData() && !bytes.Equal(done.Data, partlyRandom(testLen, testLen/4)) {
					t.Errorf("after a command of kind %d the buffer has other bytes than were written", c.Kind)
				}
			}
		}

		check(copies, !isOld)
		for _, allow := range []bool{false, true, false} {
			isAllowed.Store(allow)
			check(guests, allow && !isOld)
		}
	}
}

func TestWrongCompressedResponseEndsTheSession(t *testing.T) {
	for name, change := range map[string]func([]byte) []byte{
		"a flipped bit": func(b []byte) []byte { b[100] ^= 1; return b },
		"no data":       func([]byte) []byte { return nil },
		"too few bytes": func([]byte) []byte { return compress(make([]byte, testLen-512)) },
		"too many":      func([]byte) []byte { return compress(make([]byte, testLen+512)) },
	} {
		s, _ := openFull(t, &fakeNode{data: make([]byte, testLen), changeCompressed: change}, nil)

		err := call(s, withData(peer.Command{Kind: peer.Read, Resyncs: true})).Err
		if !errors.Is(err, peer.ErrLost) || s.Err() == nil {
			t.Errorf("%s: the read ended with %v, expected the session to be lost", name, err)
		}
	}
}

func TestWrongCompressedWriteIsNotExecuted(t *testing.T) {
	good := compress(partlyRandom(testLen, 4096))
	flipped := bytes.Clone(good)
	flipped[100] ^= 1

	for name, c := range map[string]struct {
		data     []byte
		hasEnded bool
		want     error
	}{
		"a flipped bit":             {flipped, false, peer.ErrLost},
		"too many bytes":            {compress(partlyRandom(testLen+512, 4096)), false, peer.ErrLost},
		"too few bytes":             {compress(partlyRandom(testLen-512, 4096)), false, peer.ErrInvalid},
		"the session is over first": {good, true, peer.ErrLost},
	} {
		n := &fakeNode{data: make([]byte, 2*testLen)}
		server := NewServer(ServerConfig{Cluster: clusterID, Node: n, Log: quiet()})
		h, _, err := server.Login(loginKeys(clusterID, client{epoch: 1}))
		if err != nil {
			t.Fatal(err)
		}
		execute := func(q request, data []byte) *Task {
			done := make(chan *Task, 1)
			h.Execute(&Task{CDB: q.cdb(), DataOut: data, InLen: 4096, Done: func(t *Task) { done <- t }})
			return <-done
		}

		execute(request{act: actFence, seq: 1}, nil)
		if c.hasEnded {
			h.End()
		}
		task := execute(request{act: actWrite, length: testLen, compression: flagCompressed}, c.data)
		h.End()
		server.Wait()

		if err := decodeSense(task.Sense); err != c.want || !bytes.Equal(n.data, make([]byte, len(n.data))) {
			t.Errorf("%s: the write ended with %v, expected %v and an unchanged replica", name, err, c.want)
		}
	}
}
