package scsi

import (
	"bytes"
	"errors"
	"sync/atomic"

	"github.com/gostor/gotgt/pkg/api"
	gotgt "github.com/gostor/gotgt/pkg/scsi"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/iotrace"
	"github.com/pmsapp/pmsapp/internal/reservation"
	"github.com/pmsapp/pmsapp/target"
)

// command is the state of a task in this package (Task.State). It is reused with the task, and so is its request.
type command struct {
	task    *target.Task
	nexus   *Nexus
	hasUnit bool // the LUN has a unit
	unit    unit
	// The unit's state when the command arrived. The command is executed on that device or not at all (invariant 8,
	// fence).
	st   *luState
	kind blockOp
	// class is the reservation class under which nexusState counts the command as in flight; Free if it is not counted.
	class reservation.Class

	otherUnits []inFlightEntry // other units at which the command is counted

	interruption error // why the command has ended with Task.Retry

	lba, n uint64 // first block and number of blocks
	buf    []byte // the data that VERIFY has read, the pattern of WRITE SAME, or the buffer of an update
	// fromMedium is set if SBC-4 requires the data to come from the medium (FUA and verify operations). A flush then
	// follows the read.
	fromMedium       bool
	miscompareOffset uint32 // for COMPARE AND WRITE: the offset of the first byte that differs
	req              block.Request
	moreRequests     []block.Request // further requests, for commands that need several; kept for reuse
	pendingRequests  atomic.Int32    // requests that have not ended
}

func (x *Nexus) commandOf(t *target.Task) *command {
	if c, ok := t.State.(*command); ok {
		return c
	}
	c := &command{task: t, nexus: x}
	c.req.Done = c.requestEnded
	t.State = c
	// Wrap Done, so that the reservation arbiter stops counting the command as in flight, no matter how the task ends.
	done := t.Done
	t.Done = func(t *target.Task) {
		c.leaveAllUnits()
		if !t.Retry {
			done(t)
			return
		}
		lu, dev, err := c.unit.lu, c.st.dev, c.interruption // After done, c may be in use again.
		done(t)
		lu.commandInterrupted(x, dev, err)
	}
	return c
}

// Accept implements target.Nexus. It looks up the command's unit and records the unit's present state. It returns the
// data, memory and ping that the command needs, or asks for the command to be postponed.
func (x *Nexus) Accept(t *target.Task) target.TaskNeeds {
	c := x.commandOf(t)
	c.kind, c.st, c.class = 0, nil, reservation.Free
	if c.unit, c.hasUnit = x.unit(t.LUN); !c.hasUnit {
		return target.TaskNeeds{}
	}
	c.kind = blockOpOf(t.CDB)
	if c.unit.lu.mustPostpone(c) {
		return target.TaskNeeds{Postpone: true}
	}
	st := c.unit.lu.state.Load()
	if st.dev == nil && c.awaitsService() {
		return target.TaskNeeds{Postpone: true}
	}
	c.st = st
	w := x.needsOf(c)
	w.Ping, w.Modifies = x.requiredPing(c), modifiesUnit(c.kind, t.CDB)
	return w
}

// needsOf returns how much data and memory the connection layer has to provide for a command.
func (x *Nexus) needsOf(c *command) target.TaskNeeds {
	t := c.task
	switch {
	case isReservationOp(t.CDB[0]):
		return target.TaskNeeds{Out: min(reserveLength(t.CDB), reservation.MaxParameters, t.ExpOut),
			In: maxResponseData}
	case c.kind == 0:
		return target.TaskNeeds{In: maxResponseData, Out: min(parameterListLength(t.CDB), maxResponseData, t.ExpOut)}
	case c.st.dev == nil:
		return target.TaskNeeds{}
	}
	c.lba, c.n = lbaRange(t.CDB)
	if tr := c.unit.lu.trace.Load(); tr != nil {
		c.startTrace(tr, x.login.Initiator)
	}
	return taskNeeds(c.kind, t, c.n, c.st)
}

// Cancel implements target.Nexus. It does nothing, because Accept reserves nothing that would have to be freed.
func (x *Nexus) Cancel(*target.Task) {}

// Execute implements target.Nexus. It checks the command against unit attentions, write protection and reservations,
// and then answers it, forwards it to the serving node, or submits its requests to the device.
func (x *Nexus) Execute(t *target.Task) {
	c := t.State.(*command)
	if t.Trace != nil {
		t.Trace.Reach(iotrace.Received)
	}
	if s, bad := c.commonRefusal(); bad && !c.hasUnit {
		x.refuseLUN(t, s)
		return
	} else if bad {
		setCheckCondition(t, s)
		t.Done(t)
		return
	}
	if c.reportsMissingUnits() {
		x.answerScan(c)
		return
	}
	if isReservationOp(t.CDB[0]) && c.hasUnit {
		x.executeReservation(c)
		return
	}
	if c.hasUnit && c.st.dev == nil && describesUnit(t.CDB) {
		x.forward(c)
		return
	}
	if c.kind != 0 && c.st.dev != nil && c.hasLostDevice() {
		setDeviceError(t, block.ErrNotBegun, false)
		t.Done(t)
		return
	}
	if s, fixed := c.writeProtected(); fixed {
		c.refuseWrite(s)
		return
	}
	if c.hasUnit && c.st.dev != nil && !c.passReservationGate() {
		return
	}
	if c.hasUnit && c.st.dev != nil && describesUnit(t.CDB) {
		x.executeDescribe(c)
		return
	}
	if c.kind == 0 {
		x.executePrimary(c)
		t.Done(t)
		return
	}
	if c.st.dev == nil {
		setCheckCondition(t, c.unit.lu.notReadySense(x.port))
		t.Done(t)
		return
	}
	if s, second := c.refuseSecondWriter(); second {
		c.refuseConfirmed(s)
		return
	}
	s, err := sense{}, false
	switch c.kind {
	case kRead:
		s, err = c.read()
	case kWrite:
		s, err = c.write()
	case kWriteVerify, kVerify:
		s, err = c.verify()
	case kWriteSame:
		s, err = c.writeSame()
	case kUnmap:
		s, err = c.unmap()
	case kSync:
		s, err = c.synchronizeCache()
	case kPrefetch:
		s, err = c.prefetch()
	case kOr:
		s, err = c.orWrite()
	case kCompareWrite:
		s, err = c.compareAndWrite(x.ports.Initiator)
	case kStatus:
		s, err = c.getLBAStatus()
	case kCopy:
		s, err = x.extendedCopy(c)
	}
	if err {
		c.refuseConfirmed(s)
	}
}

// commonRefusal makes the checks that SAM-5 and SPC-4 demand for every command, before its own fields are looked at.
func (c *command) commonRefusal() (sense, bool) {
	t := c.task
	switch {
	case !c.hasUnit:
		if op := t.CDB[0]; op == opInquiry || op == opRequestSense || op == opReportLUNs {
			return sense{}, false
		}
		return illegalRequest(gotgt.ASC_LUN_NOT_SUPPORTED), true
	case t.Attr >= target.ACA:
		return sense{key: gotgt.ILLEGAL_REQUEST, asc: ascInvalidMessage}, true
	case t.Read && t.Write:
		return illegalRequest(ascInfoUnit), true
	}
	if c.unit.attention.any.Load() {
		switch t.CDB[0] {
		case opInquiry, opRequestSense, opReportLUNs:
		default:
			if s, ok := c.unit.attention.take(); ok {
				return s, true
			}
		}
	}
	if controlByte(t.CDB)&controlNACA != 0 {
		return invalidField(), true
	}
	return sense{}, false
}

// writeProtected tells whether the command would change a unit that is served here and is write-protected. An EXTENDED
// COPY names the unit that it writes in its parameter list, and is checked later.
func (c *command) writeProtected() (sense, bool) {
	if !c.kind.modifiesBlocks() || c.kind == kCopy || c.st.dev == nil {
		return sense{}, false
	}
	return c.unit.writeProtected()
}

// inRange checks that the command's blocks lie within the unit, and that their number does not exceed the maximum
// transfer length. If a check fails, it returns the sense data and true.
func (c *command) inRange() (sense, bool) {
	if c.lba >= c.st.count || c.n > c.st.count-c.lba {
		return illegalRequest(gotgt.ASC_LBA_OUT_OF_RANGE), true
	}
	if c.n > c.st.max {
		return invalidField(), true
	}
	return sense{}, false
}

func (c *command) usesProtectionInfo() bool {
	return c.task.CDB[0]>>5 != 0 && c.task.CDB[1]&protection != 0
}

func (c *command) completeGood() {
	c.task.Status = api.SAM_STAT_GOOD
	c.task.Done(c.task)
}

// submit submits a block request to the device, for a command that needs only a single request.
func (c *command) submit(op block.Op, lba, n uint64, data []byte, fua bool) {
	c.pendingRequests.Store(1)
	c.req.Op, c.req.Off, c.req.Len = op, int64(lba<<c.st.shift), int64(n<<c.st.shift)
	c.req.Data, c.req.FUA, c.req.Err = data, fua || c.kind.modifiesBlocks() && c.isUnawareOfCache(), nil
	c.req.MayRetain, c.req.Trace = c.kind == kWrite, c.task.Trace
	if c.kind == kRead {
		c.req.Burst, c.req.MayExchange = c.readBurst(), true
	}
	c.req.Connection, c.req.Sender = c.connection(), c.nexus.sender
	c.st.dev.Submit(&c.req)
}

// requestEnded is called when a request of the command has ended.
func (c *command) requestEnded(*block.Request) {
	if c.req.MayExchange {
		c.task.DataIn, c.req.MayExchange = c.req.Data, false
	}
	switch {
	case c.pendingRequests.Add(-1) > 0:
	// The blocks that were read may not be on the medium yet. A flush now makes them durable.
	case c.fromMedium && c.req.Err == nil:
		c.fromMedium = false
		c.pendingRequests.Store(1)
		c.req.Op, c.req.Data = block.Flush, nil
		c.st.dev.Submit(&c.req)
	default:
		c.fromMedium = false
		c.finish()
	}
}

// finish answers the command after all its requests have ended.
func (c *command) finish() {
	t := c.task
	// A failed flush counts as a failed write.
	err, wrote := c.req.Err, c.kind.modifiesBlocks() || c.req.Op == block.Flush
	for i := range c.moreRequests {
		if err == nil {
			err, wrote = c.moreRequests[i].Err, c.moreRequests[i].Op != block.Read
		}
		c.moreRequests[i].Data = nil
	}
	c.moreRequests = c.moreRequests[:0]
	c.req.Data, c.req.Trace, c.req.MayRetain, c.req.Burst = nil, nil, false, 0
	c.req.Connection = 0
	if c.req.Retained {
		retained := t.DataOut
		t.DataOut, c.req.Retained = nil, false
		if isInterruption(err) { // The command will be carried out again.
			t.DataOut = block.Get(len(retained))
			copy(t.DataOut, retained)
		}
	}
	switch {
	case errors.Is(err, errMiscompare):
		t.Status = api.SAM_STAT_CHECK_CONDITION
		t.Sense = miscompare().fixed(t.SenseBuf[:], c.miscompareOffset, true)
	case err != nil:
		t.Moved = 0
		setDeviceError(t, err, wrote)
	case c.kind == kVerify || c.kind == kWriteVerify:
		c.compare()
	case c.kind == kStatus:
		c.putLBAStatus()
	default:
		t.Status = api.SAM_STAT_GOOD
	}
	block.Put(c.buf)
	c.buf = nil
	t.Done(t)
}

func (c *command) read() (sense, bool) {
	if c.usesProtectionInfo() {
		return invalidField(), true
	}
	if s, bad := c.inRange(); bad {
		return s, true
	}
	t := c.task
	t.Moved = int64(c.n << c.st.shift)
	// Only as many blocks are read as the initiator expects.
	bs := int64(1) << c.st.shift
	n := min(c.n, uint64((t.ExpIn+bs-1)>>c.st.shift))
	if n == 0 {
		c.completeGood()
		return sense{}, false
	}
	t.DataIn = block.GetForTransfer(int(n << c.st.shift))
	c.fromMedium = c.st.geo.Volatile && t.CDB[0] != opRead6 && t.CDB[1]&bitFUA != 0
	c.submit(block.Read, c.lba, n, t.DataIn, false)
	return sense{}, false
}

// arrivedBlocks returns how many whole blocks of the command's data have arrived. They can be fewer than the CDB says
// if the initiator announced less data. In that case only the blocks that have arrived are written, and the residual
// count reports the rest.
func (c *command) arrivedBlocks() uint64 { return min(c.n, uint64(len(c.task.DataOut))>>c.st.shift) }

func (c *command) write() (sense, bool) {
	if c.usesProtectionInfo() {
		return invalidField(), true
	}
	if s, bad := c.inRange(); bad {
		return s, true
	}
	t := c.task
	t.Moved = int64(c.n << c.st.shift)
	n := c.arrivedBlocks()
	if n == 0 {
		c.completeGood()
		return sense{}, false
	}
	fua := t.CDB[0] != opWrite6 && t.CDB[1]&bitFUA != 0
	c.submit(block.Write, c.lba, n, t.DataOut[:n<<c.st.shift], fua)
	return sense{}, false
}

// verify executes VERIFY and WRITE AND VERIFY by reading the blocks. For WRITE AND VERIFY it submits the write and the
// read together: the device executes overlapping requests in order, so the read sees the new data.
func (c *command) verify() (sense, bool) {
	t := c.task
	how := byteCheck(t.CDB)
	if c.usesProtectionInfo() || how == 2 || how == 3 && c.kind == kWriteVerify {
		return invalidField(), true
	}
	if s, bad := c.inRange(); bad {
		return s, true
	}
	t.Moved = int64(dataOutLength(c.kind, t.CDB, c.n, c.st))
	if c.n > 0 && how == 3 && len(t.DataOut) < 1<<c.st.shift {
		return invalidField(), true
	}
	n := c.n
	if c.kind == kWriteVerify || how == 1 {
		n = c.arrivedBlocks()
	}
	if n == 0 {
		c.completeGood()
		return sense{}, false
	}
	c.buf = block.Get(int(n << c.st.shift))
	if c.kind == kVerify {
		c.fromMedium = c.st.geo.Volatile
		c.submit(block.Read, c.lba, n, c.buf, false)
		return sense{}, false
	}
	c.allocateRequests(1)
	w, r := &c.req, &c.moreRequests[0]
	off, size := int64(c.lba<<c.st.shift), int64(n<<c.st.shift)
	w.Op, w.Off, w.Len, w.Data, w.FUA, w.Err = block.Write, off, size, t.DataOut[:size], true, nil
	r.Op, r.Off, r.Len, r.Data, r.FUA, r.Err = block.Read, off, size, c.buf, false, nil
	c.pendingRequests.Store(2)
	dev := c.st.dev // When the second Submit returns, c may already be in use for another command.
	dev.Submit(w)
	dev.Submit(r)
	return sense{}, false
}

// allocateRequests allocates n further requests.
func (c *command) allocateRequests(n int) {
	if cap(c.moreRequests) < n {
		c.moreRequests = make([]block.Request, n)
		for i := range c.moreRequests {
			c.moreRequests[i].Done = c.requestEnded
		}
	}
	c.moreRequests = c.moreRequests[:n]
	for i := range c.moreRequests {
		c.moreRequests[i].Discard = block.NoDiscard
	}
}

// compare compares the data that was read with the data that the host has sent (BYTCHK).
func (c *command) compare() {
	t := c.task
	t.Status = api.SAM_STAT_GOOD
	want := t.DataOut
	switch byteCheck(t.CDB) {
	case 0:
		return
	case 1:
		want = want[:len(c.buf)]
	case 3:
		want = want[:1<<c.st.shift]
	}
	for off := 0; off < len(c.buf); off += len(want) {
		part := c.buf[off : off+len(want)]
		if bytes.Equal(part, want) {
			continue
		}
		for i := range part {
			if part[i] != want[i] {
				off += i
				break
			}
		}
		t.Status = api.SAM_STAT_CHECK_CONDITION
		t.Sense = miscompare().fixed(t.SenseBuf[:], uint32(off), true)
		return
	}
}

func (c *command) synchronizeCache() (sense, bool) {
	if c.lba >= c.st.count || c.n > c.st.count-c.lba {
		return illegalRequest(gotgt.ASC_LBA_OUT_OF_RANGE), true
	}
	n := c.n
	if n == 0 {
		n = c.st.count - c.lba
	}
	c.unit.markCacheKnown()
	c.submit(block.Flush, c.lba, n, nil, false)
	return sense{}, false
}
