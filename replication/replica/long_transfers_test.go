package replica

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/readcache"
)

// TestTimeoutSessionExchanges: a read that allows it gets the buffer that the disk has filled. A read that fails or is
// given up keeps its own buffer, which the disk never touches.
func TestTimeoutSessionExchanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := newSlow()
		g := WithTimeout(inner, 3*time.Second)
		ended := make(chan struct{}, 4)
		done := func(*peer.Call) { ended <- struct{}{} }
		var reads [3]peer.Call
		for i := range reads {
			reads[i] = peer.Call{Kind: peer.Read, Data: block.Get(4096), Len: 4096,
				MayExchange: true, Done: done}
			clear(reads[i].Data)
			g.Submit(&reads[i])
		}
		g.Submit(&peer.Call{Kind: peer.Write, Data: make([]byte, 4096), Len: 4096,
			MayRetain: true, Done: done})
		filled := inner.calls[0].Data
		inner.answer(0, nil)
		inner.answer(1, peer.ErrMedium)
		for range cap(ended) {
			<-ended
		}
		inner.answer(2, nil)
		inner.answer(3, nil)
		if reads[0].Err != nil || &reads[0].Data[0] != &filled[0] || filled[0] != 1 {
			t.Error("the data was copied, or is wrong:", reads[0].Err)
		}
		for i, want := range []error{peer.ErrMedium, peer.ErrLost} {
			if c := &reads[i+1]; !errors.Is(c.Err, want) || !bytes.Equal(c.Data, make([]byte, 4096)) {
				t.Errorf("a read has ended with %v, and its buffer begins with %d", c.Err, c.Data[0])
			}
		}
		synctest.Wait()
	})
}

// TestStreamsPassCache: a stream that is longer than the cache takes few of its slots, even if it is repeated. Long
// reads of a range that fits are cached the second time, whatever their length.
func TestStreamsPassCache(t *testing.T) {
	const size = 64 << 20
	c, err := readcache.New(size)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	admitted := func(number uint64, end, n int64) (bytes int64) {
		for off := int64(0); off < end; off += n {
			var ticket readcache.Ticket
			c.BeginRead(number, off, n, &ticket)
			if ticket.IsCacheable {
				bytes += n
			}
		}
		return bytes
	}
	template, stream := c.NewReplicaNumber(), c.NewReplicaNumber()
	if first, second := admitted(template, size/16, 1<<20), admitted(template, size/16, 256<<10); first != 0 ||
		second != size/16 {
		t.Errorf("%d bytes are cached the first time, and %d the second time", first, second)
	}
	for range 2 {
		if n := admitted(stream, 8*size, 256<<10); n > 8*size/20 {
			t.Errorf("%d bytes of a stream are cached", n)
		}
	}
	if n := admitted(c.NewReplicaNumber(), size, readcache.MaxShortRead); n != size {
		t.Errorf("only %d bytes of short reads are cached", n)
	}
}
