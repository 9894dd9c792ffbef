package replica

import (
	"bytes"
	"syscall"
	"testing"

	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// failsAfterFlush is a file whose flushes report an error, although its bytes have reached the disk.
type failsAfterFlush struct{ vfs.File }

func (f failsAfterFlush) Flush() error {
	if err := f.File.Flush(); err != nil {
		return err
	}

	return syscall.EIO
}

// TestNoChunkIsWrittenAfterFailedAllocation: two writes meet in an unallocated chunk, and the first one fails to
// allocate it. The disk may have the bit, so the second write would change live bytes before it has saved the old ones.
func TestNoChunkIsWrittenAfterFailedAllocation(t *testing.T) {
	const second = peer.CloneChunk / 2

	parent := withSnapshots{newProved(t)}
	old := random(peer.CloneChunk)
	parent.write(0, old)
	c := parent.clone(parent.cut())
	snapshot := c.cut()

	r := c.node.pools[0].find(c.spec.Volume)
	r.allocation.f = failsAfterFlush{r.allocation.f}

	x := r.batches.newBatch()
	for i, off := range []int64{0, second} {
		command := write(c.spec.Volume, off, random(sumBlock), peer.Seq(i+1))
		x.writes = append(x.writes, batchedWrite{c: &peer.Call{Command: command}})
	}

	r.use.RLock()
	r.executeBatch(x)
	r.use.RUnlock()

	if x.writes[0].err == nil || x.writes[1].err == nil {
		t.Fatalf("the writes have ended with %v and %v, want two errors", x.writes[0].err, x.writes[1].err)
	}

	c.again()
	c.had(snapshot, 0, old)

	got, err := c.read(second, sumBlock)
	if err != nil || !bytes.Equal(got, old[second:second+sumBlock]) {
		t.Errorf("the block of the second write has changed (error: %v), want the bytes of the source", err)
	}
}
