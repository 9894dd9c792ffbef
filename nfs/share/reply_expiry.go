package share

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/nfs/rpc"
)

// A client's XIDs come round, so a recorded reply must not stay for ever (DESIGN.md, "Recorded replies").

const (
	// agingInterval is the unit in which the age of replies is counted.
	agingInterval = 30 * time.Second
	// expiryStep is the most replies that one catalog command drops.
	expiryStep = 1024
)

// expireRepliesLoop runs in a goroutine of its own. It counts intervals instead of reading a clock, so that the time in
// which this process or the volume stands still does not count.
func (s *Share) expireRepliesLoop() {
	var history []uint64 // the number of the newest reply after each interval in which the share was served

	for s.ctx.Err() == nil {
		s.sleep(agingInterval, nil)

		t, err := s.tree()
		if err != nil {
			return
		}

		oldest, newest := t.ReplyNumbers()
		if newest == 0 || !s.doRepliesAge() {
			continue
		}

		history = append(history, newest)
		if len(history) > int(rpc.ReplyLifetime/agingInterval) {
			s.expireReplies(oldest, history[0])
			history = history[1:]
		}
	}
}

// doRepliesAge tells whether a client could get the answer to a retransmission now.
func (s *Share) doRepliesAge() bool {
	return (s.cfg.MayExpireReplies == nil || s.cfg.MayExpireReplies()) && s.Confirm(s.ctx) == nil
}

// expireReplies drops the replies with the numbers from first to last.
func (s *Share) expireReplies(first, last uint64) {
	for ; first <= last; first += expiryStep {
		op := filetree.Op{Kind: filetree.ExpireReplies, Aux: min(first+expiryStep-1, last)}
		if _, err := s.commitOps(s.ctx, op); err != nil {
			return // The share has ended.
		}
	}
}
