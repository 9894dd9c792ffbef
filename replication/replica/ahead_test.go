package replica

import (
	"testing"

	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// TestSavingAhead: old bytes are saved ahead of a host that appends to a log, but neither for copies nor in a pool that
// is nearly full. The cut has its bytes in each case.
func TestSavingAhead(t *testing.T) {
	d := &almostFull{}
	p := withCuts{provedOn(t, d)}
	for _, c := range []struct {
		name   string
		free   int64
		change func(*peer.Command)
		want   bool
	}{
		{"a host", 1 << 29, func(*peer.Command) {}, true},
		{"a nearly full pool", scant - 1, func(*peer.Command) {}, false},
		{"work in the background", 1 << 29, func(c *peer.Command) { c.Background = true }, false},
		{"a resync", 1 << 29, func(c *peer.Command) { c.Spare = true }, false},
	} {
		d.free.Store(1 << 29)
		old := random(1 << 20)
		p.write(0, old)
		id := p.cut()
		d.free.Store(c.free)
		const end = 12 * undo.Piece
		for off := int64(0); off < end; off += undo.Piece {
			p.seq++
			w := write(p.spec.Volume, off, random(undo.Piece), p.seq)
			c.change(&w)
			must(t, p.s, w)
		}
		if got := p.node.pools[0].find(p.spec.Volume).cuts.logs.Load().Kept(end, undo.Piece); got != c.want {
			t.Errorf("%s: the next piece is saved: %v", c.name, got)
		}
		p.had(id, 0, old)
	}
}
