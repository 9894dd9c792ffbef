package mirror

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// exchanging has sessions that replace the buffer of each read that allows it.
type exchanging struct{ *fakeCluster }

type exchangingSession struct{ peer.Session }

func (x exchanging) Session(ctx context.Context, id ids.Node) (peer.Session, error) {
	s, err := x.fakeCluster.Session(ctx, id)
	return exchangingSession{s}, err
}

func (s exchangingSession) Submit(k *peer.Call) {
	if k.MayExchange {
		k.Data = make([]byte, k.Len)
	}
	s.Session.Submit(k)
}

// The client keeps its own buffer if the read has several parts, or does not allow the exchange.
func TestReadGetsBufferOfSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(8<<20, 2, 2)
		m := open(t, c, func(cfg *Config) { cfg.Sessions = exchanging{c} })
		defer m.Close(nil)
		run := func(r *block.Request) {
			ended := make(chan struct{})
			r.Len, r.Done = int64(len(r.Data)), func(*block.Request) { close(ended) }
			m.Submit(r)
			if <-ended; r.Err != nil {
				t.Fatal(r.Err)
			}
		}
		const off = 1<<20 - 8192 // A request is split 8192 bytes after this.
		data := make([]byte, 16384)
		for i := range data {
			data[i] = byte(i % 251)
		}
		run(&block.Request{Op: block.Write, Off: off, Data: data})
		for _, x := range []struct {
			n                int
			may, isExchanged bool
		}{{8192, true, true}, {8192, false, false}, {16384, true, false}} {
			own := make([]byte, x.n)
			r := &block.Request{Op: block.Read, Off: off, Data: own, MayExchange: x.may}
			if run(r); !bytes.Equal(r.Data, data[:x.n]) || (&r.Data[0] != &own[0]) != x.isExchanged {
				t.Errorf("%+v: the data or the buffer is wrong", x)
			}
		}
	})
}
