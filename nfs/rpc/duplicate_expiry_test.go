package rpc

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/xdr"
)

func TestEqualCallIsNewAfterReplyLifetime(t *testing.T) {
	for name, c := range map[string]struct {
		call      Call
		replySize int
	}{
		"over TCP":              {Call{Conn: 1, evicted: &evictedXIDs{}}, 4},
		"over UDP":              {Call{}, 4},
		"with an evicted reply": {Call{Conn: 1, evicted: &evictedXIDs{}}, maxCachedReplySize + 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			cache := newDuplicateCache()
			c.call.Args = &xdr.Decoder{}

			for round := range 3 {
				entry, _, err := cache.begin(&c.call, true)
				if entry == nil {
					t.Fatalf("%s, round %d: the call counts as a duplicate (%v), want it executed", name, round, err)
				}
				cache.end(entry, make([]byte, c.replySize))

				time.Sleep(ReplyLifetime)
				if again, _, _ := cache.begin(&c.call, true); again != nil {
					t.Fatalf("%s, round %d: the retransmission is executed, want it recognised", name, round)
				}

				time.Sleep(2 * agingTick)
			}
		})
	}
}
