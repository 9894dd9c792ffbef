package target

import (
	"encoding/binary"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/sendbuffer"
)

// Many volumes may share a session, so one guest's reads must not delay the responses of all others. This file tells
// the session's sendbuffer.Queue which responses may be reordered. "Order" in DESIGN.md has the argument.

// opPersistentReserveOut is the only command that aborts other tasks and still has the status GOOD.
const opPersistentReserveOut = 0x5f

// describeItem returns the place of an item among the responses of the session.
func (s *session) describeItem(it *sendItem) (r sendbuffer.Response) {
	// A node has no task management, so nothing has to wait for its ordered responses.
	ordered := sendbuffer.Fence
	if s.trusted {
		ordered = sendbuffer.Trailing
	}

	switch t := it.task; {
	case it.kind == itemResponse && it.head.Opcode() != iscsi.OpNopIn:
		r.Order = ordered
	case it.kind == itemTask:
		r.Flow, r.Bytes = binary.BigEndian.Uint64(t.LUN[:])^t.Flow, len(t.dataToSend())
		// Another node sends an immediate command when a read is late, and learns from its delay that the link is full.
		if t.immediate || !s.trusted && t.needsFence() {
			r.Order = ordered
		}
	}
	return r
}

// needsFence reports whether a host may conclude from a task's response that other tasks have ended (RFC 7143 4.2.3.3).
func (t *Task) needsFence() bool {
	return t.Status != statusGood || t.Attr == Ordered || t.Attr == ACA || t.CDB[0] == opPersistentReserveOut
}

// cutItem returns a piece of the data of a long read.
func cutItem(it *sendItem, end int) sendItem {
	return sendItem{kind: itemDataIn, reading: it.task, count: uint32(end)}
}

// dataToSend returns as much of DataIn as the initiator expects.
func (t *Task) dataToSend() []byte { return t.DataIn[:min(int64(len(t.DataIn)), t.ExpIn)] }
