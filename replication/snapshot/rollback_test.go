package snapshot

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blocktest"
)

// TestRollbackOfLarger: a volume has grown since the snapshot. After Rollback it has the same size as before, with
// zeros behind the end of the snapshot. If no node can read some of the snapshot, Rollback fails.
func TestRollbackOfLarger(t *testing.T) {
	c, d, data := open(t)
	live := blocktest.NewMemory(3*size, 512)
	write := func(b []byte, off int64) {
		t.Helper()
		if err := block.Do(live, &block.Request{Op: block.Write, Off: off, Len: int64(len(b)), Data: b}); err != nil {
			t.Fatal(err)
		}
	}
	write(data, 0)
	other := bytes.Repeat([]byte{7}, 12<<10)
	for off := int64(0); off < size; off += 64 << 10 { // within the chunks that the nodes call different
		write(other, off+512)
	}
	write(other, size)
	write(other, 2*size+512)
	var done atomic.Int64
	apart, err := d.RollbackBytes(t.Context(), live)
	if err == nil {
		err = d.Rollback(t.Context(), live, RollbackOptions{Progress: func(n int64) { done.Add(n) }})
	}
	if err != nil || done.Load() < apart-int64(len(other)) || apart < size/2+int64(2*len(other)) {
		t.Errorf("%d of %d bytes are done: %v", done.Load(), apart, err)
	}
	if !bytes.Equal(live.Bytes(0, size), data) || !block.IsZero(live.Bytes(size, 2*size)) {
		t.Error("it is not what it was, with zeros behind")
	}
	write(other, 32<<10*5)
	for i := range c.order {
		c.node(i).bad = []int64{40} // block 40, at 160 KiB
	}
	if err := d.Rollback(t.Context(), live, RollbackOptions{}); !errors.Is(err, ErrLost) {
		t.Error(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := d.Rollback(ctx, live, RollbackOptions{}); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
