package replica

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/replication/diskqueue"
)

// TestFlushTime: the time of a flush is reported after a few small writes. Busy moments do not raise it, and it follows
// a disk that becomes slow.
func TestFlushTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var takes time.Duration
		p := newWriteProber(slog.New(slog.DiscardHandler), diskqueue.New(nil), func() error {
			time.Sleep(takes)
			return nil
		})
		for _, c := range []struct{ writes, ms, want time.Duration }{{2, 1, 0}, {2, 1, 1}, {6, 300, 1}, {12, 20, 20}} {
			for takes = c.ms * time.Millisecond; c.writes > 0; c.writes-- {
				p.probe()
			}
			if got := p.flushTime(); got != c.want*time.Millisecond {
				t.Errorf("%+v: %v", c, got)
			}
		}
	})
}
