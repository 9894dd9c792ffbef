package remote

import (
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// executeCompressed decompresses the Data-Out of a task, and begins the command. The plain data has the same bound as
// if it had come uncompressed.
func (h *Handler) executeCompressed(t *Task) {
	limit, _ := h.TransferSizes(t.CDB, maxOffset, 0)
	plain, err := decompress(t.DataOut, int(limit))
	if err != nil {
		h.log.Warn("a command from another node is refused", "err", err)
		t.fail(peer.ErrLost)
		return
	}

	compressed, done := t.DataOut, t.Done
	t.DataOut = plain
	t.Done = func(*Task) {
		block.Put(plain)
		t.DataOut, t.Moved, t.Done = compressed, len(compressed), done
		done(t)
	}
	h.dispatch(t)
}

// returnData ends a task with the data that it has read. On a full link that is compressed, if the command allows it.
func (t *Task) returnData(data []byte) {
	t.DataIn = data
	if t.req.compression != flagAcceptsCompressed || t.IsLinkFull == nil || !t.IsLinkFull() {
		t.Done(t)
		return
	}

	t.handler.spawn(t, func() {
		if compressed := t.handler.compressor.compress(t.Flow(), data); compressed != nil {
			block.Put(data)
			t.DataIn = compressed
		}
		t.Done(t)
	})
}

// spawn continues a task in a goroutine, because the caller may be an event loop. If the session has ended, the task
// fails instead.
func (h *Handler) spawn(t *Task, f func()) {
	h.mu.Lock()
	ended := h.ended
	if !ended {
		h.server.tasks.Go(f)
	}
	h.mu.Unlock()

	if ended {
		t.fail(peer.ErrLost)
	}
}
