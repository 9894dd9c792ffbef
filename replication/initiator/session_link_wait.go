package initiator

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/internal/iscsi"
)

// This file tells the time that a command spends on the link from the time that the target needs for it. DESIGN.md,
// "The wait for the link", has the argument.

const (
	// maxPings is how many pings may be unanswered. A target stops reading when too many responses to pings are queued.
	maxPings = 32
	// foreignDelay is the longest wait that the traffic of other connections explains, and leastRate the lowest rate of
	// a working link, in bytes per second. A link that takes longer than both allow is failing, and not just full.
	foreignDelay, leastRate = 250 * time.Millisecond, 1_000_000
	// fullLoad is how many bytes must have shared the link with a command before the link counts as full.
	fullLoad = 128 << 10
	// repingAfter is the time between pings while Data-In arrives and timed commands wait.
	repingAfter = 10 * time.Millisecond
	// withHeader is how many bytes of a PDU may have crossed the link before its header can be read: a record of TLS.
	withHeader = 16 << 10
)

// linkTimer has the session's pings, and counts its traffic. Session.mu guards it.
type linkTimer struct {
	pings, answered uint64                  // how many pings were sent, and answered; the first one has the number 1
	wantsPing       bool                    // a ping is to be sent
	sincePing       int                     // bytes of data that were sent since the last ping
	pingedAt        [maxPings]time.Duration // when the latest pings were sent, by their number modulo maxPings
	timed           int                     // timed commands that were sent, and have no response yet

	moved      int64         // bytes of data that were sent or received
	unanswered int64         // bytes of data that were sent for commands which have no response yet
	receiving  time.Duration // the sum of the times in which Data-In was arriving
	newest     time.Duration // when the latest of the pings and reads was sent for which something has arrived
}

// commandTimes is what the linkTimer notes about one command.
type commandTimes struct {
	began, ended time.Duration // when the writer took its first bytes, and its last ones
	movedBefore  int64         // bytes of linkTimer.moved that were not ahead of the command on the link
	ping         uint64        // the number of the ping that follows it; 0: none
	echoed       time.Duration // when that ping was answered; 0: not yet
	receiving    time.Duration // linkTimer.receiving at that time
}

// begin notes that a command leaves the send queue.
func (l *linkTimer) begin(c *Command, now time.Duration) {
	c.Queued = now - c.lastActivity
	c.times.began, c.times.movedBefore = now, l.moved-l.unanswered
}

// noteSent notes that the writer has taken n bytes of a command's data. After the last ones of a timed command, it asks
// for a ping.
func (l *linkTimer) noteSent(c *Command, n int) {
	c.dataSent += n
	l.moved += int64(n)
	l.unanswered += int64(n)
	l.sincePing += n

	if c.TimeLink && c.times.ping == 0 && c.dataSent >= len(c.DataOut) {
		c.times.ended, c.times.ping = c.lastActivity, l.pings+1
		l.wantsPing = true
		l.timed++
	}
}

// noteDataIn notes that the n bytes of a PDU have arrived for a command. The parameter previous is when the PDU before
// it arrived. The caller holds the lock.
func (s *Session) noteDataIn(c *Command, n int, previous time.Duration) {
	began := max(previous, s.lastRecv-timeAtLeastRate(int64(min(n, withHeader))))
	if n > withHeader {
		s.lastRecv = s.now()
	}

	l := &s.link
	l.moved += int64(n)
	l.receiving += s.lastRecv - began
	l.newest = max(l.newest, c.times.began)

	if l.timed > 0 && l.pings-l.answered < maxPings/2 && s.lastRecv-l.pingedAt[l.pings%maxPings] >= repingAfter {
		l.wantsPing = true
		s.cond.Signal()
	}
}

func timeAtLeastRate(bytes int64) time.Duration {
	return time.Duration(bytes) * (time.Second / leastRate)
}

// end notes that a command which was sent has ended, and fills in its wait for the link.
func (l *linkTimer) end(c *Command, now time.Duration) {
	t := &c.times
	l.unanswered -= int64(c.dataSent)
	if t.ping == 0 {
		return
	}
	l.timed--

	var atTarget time.Duration // a response that has overtaken its ping has not waited for the target
	if t.echoed != 0 {
		afterEcho := now - t.echoed
		atTarget = max(afterEcho-(l.receiving-t.receiving), 0)
		if len(c.DataIn) == 0 { // later responses may overtake data that is ready
			atTarget = max(atTarget, min(afterEcho, l.newest-t.ended))
		}
	}

	load := l.moved - t.movedBefore
	explained := foreignDelay + timeAtLeastRate(load)
	c.InTransit = max(min(now-t.began-atTarget, explained), 0)
	c.IsLinkFull = load >= fullLoad
}

// isPingDue reports whether a ping is needed, and may be sent.
func (l *linkTimer) isPingDue() bool { return l.wantsPing && l.pings-l.answered < maxPings }

// isPingUrgent reports whether a due ping has to go before the next command. A few small commands share one ping. The
// caller holds the lock.
func (s *Session) isPingUrgent() bool {
	return s.link.isPingDue() && (s.link.sincePing >= ioloop.MaxSmall || !s.isSmallNext())
}

// takePing makes a ping the next thing to send, if one is due. The caller holds the lock.
func (s *Session) takePing(u *sendUnit) bool {
	l := &s.link
	if !l.isPingDue() || s.loggingOut {
		return false
	}

	l.pings++
	l.wantsPing, l.sincePing, l.pingedAt[l.pings%maxPings] = false, 0, s.now()
	*u = sendUnit{bhs: nopOut(pingTag(l.pings)), kind: unitControl}
	u.bhs.SetImmediate()
	u.bhs.SetCmdSN(s.cmdSN)
	u.bhs.SetExpStatSN(s.expStatSN)
	return true
}

// pingAnswered handles the response with a tag, and returns false if that is not the tag of the oldest unanswered ping.
// The caller holds the lock.
func (s *Session) pingAnswered(tag uint32) bool {
	l := &s.link
	if l.answered == l.pings || tag != pingTag(l.answered+1) {
		return false
	}

	l.answered++
	l.newest = max(l.newest, l.pingedAt[l.answered%maxPings])
	for i := range s.slots {
		if c := s.slots[i].cmd; c != nil && c.times.ping == l.answered {
			c.times.echoed, c.times.receiving = max(s.lastRecv, 1), l.receiving
		}
	}
	if l.isPingDue() {
		s.cond.Signal()
	}
	return true
}

func pingTag(number uint64) uint32 { return tagPings + uint32(number%maxPings) }

// nopOut returns a NOP-Out that the target must answer.
func nopOut(tag uint32) (h iscsi.BHS) {
	h.Init(iscsi.OpNopOut, iscsi.FlagFinal)
	h.SetITT(tag)
	h.SetTTT(iscsi.NoTag)
	return h
}
