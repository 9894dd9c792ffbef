package metrics

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestIOPauses: a pause is counted once, however many I/Os it has delayed, and not while other I/Os of the volume end.
// The next leader counts the pause of a failover, from the last sign of the former leader on.
func TestIOPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read := &block.Request{Op: block.Read, Len: 4096}
		var io Volumes
		stood := func(what string, count uint64, seconds float64) {
			t.Helper()
			if _, n, sum := io.pauses.histogram(); n != count || sum < seconds-0.001 || sum > seconds+0.001 {
				t.Errorf("%s: %d standstills of %v s, not %d of %v s", what, n, sum, count, seconds)
			}
		}
		v := io.Of(vm1)
		v.Done(read, time.Millisecond)
		time.Sleep(time.Hour)
		v.Done(read, time.Millisecond)
		stood("an idle host", 0, 0)
		time.Sleep(3 * time.Second)
		for range 32 {
			v.Done(read, 3*time.Second)
		}
		stood("all I/O waits", 1, 3)
		for range 10 {
			time.Sleep(200 * time.Millisecond)
			v.Done(read, time.Millisecond)
		}
		v.Done(read, 2*time.Second)
		stood("one I/O waits, others do not", 1, 3)

		io.TookOver(time.Now(), vm1)
		time.Sleep(2 * time.Second)
		v.Opened()
		time.Sleep(500 * time.Millisecond)
		v.Done(read, time.Millisecond)
		v.Done(read, time.Millisecond)
		stood("a failover", 2, 5.5)
		time.Sleep(time.Hour)
		v.Closed()
		time.Sleep(time.Second)
		v.Opened()
		time.Sleep(time.Second)
		v.Done(read, time.Millisecond)
		stood("it was not served for a moment", 3, 7.5)
		v.Closed()
		v.Opened()
		time.Sleep(time.Hour)
		v.Done(read, time.Millisecond)
		stood("nobody waited", 3, 7.5)
		io.TookOver(time.Time{}, ids.Volume{2})
		first := io.Of(ids.Volume{2})
		first.Opened()
		time.Sleep(time.Second)
		first.Done(read, time.Millisecond)
		stood("the first leader there is", 3, 7.5)
	})
	if got := text(t, &fakeNode{status: cluster3()}, &Volumes{}); !strings.Contains(got,
		`pmsapp_io_standstill_duration_seconds_bucket{node="n1",le="8"} 0`) {
		t.Error(got)
	}
}

// TestBetweenSessions: the time without a session is a pause only if the host has waited, however late it returns.
func TestBetweenSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var io Volumes
		v := io.Of(vm1)
		returns := func(what string, hasWaited bool, lost time.Time, after, want time.Duration) {
			t.Helper()
			time.Sleep(after)
			v.Began(hasWaited, lost)
			v.Done(&block.Request{Op: block.Read}, 0)
			if got := io.TakeLongestPauses()[vm1]; got != want {
				t.Errorf("%s: the standstill is %v, not %v", what, got, want)
			}
		}
		returns("nothing is known", true, time.Time{}, time.Second, 0)
		returns("the connection fell silent", true, time.Now().Add(-time.Minute), 18*time.Second, 18*time.Second)
		time.Sleep(time.Hour)
		returns("the session was ended", true, time.Now(), 2*time.Second, 2*time.Second)
		time.Sleep(time.Hour)
		io.TookOver(time.Now(), vm1)
		v.Opened()
		returns("long after a failover", true, time.Time{}, 32*time.Second, 32*time.Second)
		v.Closed()
		v.Opened()
		returns("a guest starts after a move", false, time.Time{}, 5*time.Second, 0)
	})
}

func TestPauseNeverBeginsBeforeHostCouldWait(t *testing.T) {
	for name, open := range map[string]func(*Volumes){
		"a volume that is newer than the take-over": func(io *Volumes) {
			io.TookOver(time.Now())
			time.Sleep(time.Hour)
			io.Of(vm1).Opened()
		},
		"a host that comes long after the take-over": func(io *Volumes) {
			io.TookOver(time.Now(), vm1)
			io.Of(vm1).Opened()
			time.Sleep(143 * time.Second)
		},
		"a volume from the trash": func(io *Volumes) {
			io.Of(vm1).Done(&block.Request{Op: block.Read}, 0)
			io.Of(vm1).Closed()
			time.Sleep(time.Hour)
			io.Of(vm1).Opened()
			io.Of(vm1).ResetPause()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			var io Volumes
			open(&io)
			io.Of(vm1).Began(true, time.Time{})
			io.Of(vm1).Done(&block.Request{Op: block.Read}, time.Millisecond)

			if got := io.TakeLongestPauses()[vm1]; got != 0 {
				t.Errorf("%s: got a pause of %v, want none", name, got)
			}
		})
	}
}
