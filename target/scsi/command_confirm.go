package scsi

import (
	gotgt "github.com/gostor/gotgt/pkg/scsi"

	"github.com/pmsapp/pmsapp/internal/block"
)

// confirmThen completes a SCSI command that needed no I/O, but whose response depends on the state of its unit. Only a
// node that still serves the unit may send such a response (invariant 11, no stale answers). So confirmThen submits a
// zero-length read, which completes when the nodes of all in-sync replicas have confirmed that this node is the serving
// node. Then it calls the function answer, which sets the result.
func (c *command) confirmThen(answer func()) {
	t := c.task
	c.st.dev.Submit(&block.Request{Op: block.Read, Done: func(r *block.Request) {
		if r.Err != nil {
			setDeviceError(t, r.Err, false)
		} else {
			answer()
		}
		t.Done(t)
	}})
}

// refuseConfirmed refuses a command that accesses blocks. Hosts take a refusal as final. So unless the CDB itself is
// invalid, this node first confirms that it still serves the unit. Otherwise the refusal could be based on a size or a
// write protection that a newer serving node has changed.
func (c *command) refuseConfirmed(s sense) {
	if s.key == gotgt.ILLEGAL_REQUEST && s != illegalRequest(gotgt.ASC_LBA_OUT_OF_RANGE) {
		setCheckCondition(c.task, s)
		c.task.Done(c.task)
		return
	}
	c.confirmThen(func() {
		if c.unit.lu.state.Load() != c.st { // The unit may have grown since the command arrived.
			setDeviceError(c.task, block.ErrNotBegun, false)
			return
		}
		setCheckCondition(c.task, s)
	})
}
