package remote

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestSlowProgressAnswer: responses to PROGRESS that take long end no session, but they do not hide a disk that hangs.
func TestSlowProgressAnswer(t *testing.T) {
	const timeout, never = 3 * time.Second, time.Minute
	for _, c := range []struct {
		takes time.Duration // each response
		hangs bool
		ends  time.Duration // the session ends at the latest then
	}{
		{time.Millisecond, false, never},
		{5 * time.Second, false, never},
		{time.Millisecond, true, timeout},
		{5 * time.Second, true, 5*time.Second + timeout + timeout/4},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, done, late := time.Now(), make(chan struct{}), make(chan struct{}, 1)
			var progress atomic.Int64 // since began
			ended := make(chan struct{})
			go func() {
				defer close(ended)
				followProgress(done, late, func() (time.Duration, diskState) {
					if time.Sleep(c.takes); c.hangs {
						return time.Since(began), diskBusy
					}
					return 0, diskBusy
				}, func(at time.Time) { progress.Store(max(progress.Load(), int64(at.Sub(began)))) })
			}()
			for time.Since(began) < min(time.Duration(progress.Load())+timeout, never) {
				late <- struct{}{}
				time.Sleep(timeout / 8)
			}
			if lasted := time.Since(began); lasted > c.ends || !c.hangs && lasted < never {
				t.Errorf("%+v: the session ends after %v", c, lasted)
			}
			close(done)
			<-ended
		})
	}
}
