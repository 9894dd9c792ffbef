package delegation

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestServerExited: a server whose machine refuses connections is given up without a second of silence.
func TestServerExited(t *testing.T) {
	for name, c := range map[string]struct {
		isSuspected bool
		resets      time.Duration // for how long the dying process still has its port
		within      time.Duration
	}{
		"at once":          {isSuspected: true},
		"after a reset":    {isSuspected: true, resets: retryPause / 2, within: retryPause},
		"nobody doubts it": {within: 3 * heartbeatInterval},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 0)
				m := w.mustOpen(w.config(7))
				synctest.Wait()
				w.news.setCut(true)
				w.orders.setFail(syscall.ECONNREFUSED)
				if c.resets > 0 {
					w.orders.setFail(syscall.ECONNRESET)
					time.AfterFunc(c.resets, func() { w.orders.setFail(syscall.ECONNREFUSED) })
				}
				began := time.Now()
				if c.isSuspected {
					w.opener.Suspect(serverNode)
				}
				<-m.Done()
				if took := time.Since(began); !errors.Is(m.Err(), errServerExited) ||
					!errors.Is(m.Err(), peer.ErrLost) ||
					took > c.within {
					t.Error(m.Err(), took)
				}
				w.news.setCut(false)
				w.finish()
			})
		})
	}
}

// TestSuspectedInVain: a server that lives keeps its volumes, also if the first calls fail.
func TestSuspectedInVain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		m := w.mustOpen(w.config(7))
		w.opener.Suspect(thirdNode)
		for range 5 {
			w.orders.setFail(syscall.ECONNRESET)
			w.opener.Suspect(serverNode)
			time.Sleep(silenceTimeout / 2)
			w.orders.setFail(nil)
			time.Sleep(silenceTimeout)
		}
		if err := m.Err(); err != nil {
			t.Error(err)
		}
		w.expect("serving v7 1048576 false")
		m.Close(nil)
		w.finish()
	})
}
