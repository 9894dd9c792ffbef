package await

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestTrue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun, looks := time.Now(), 0
		if !True(t.Context(), func() bool { looks++; return time.Since(begun) >= time.Second }) {
			t.Error("it held in time")
		}
		if d := time.Since(begun); d != time.Second || looks != int(time.Second/Pause)+1 {
			t.Errorf("%d looks in %v", looks, d)
		}
		if begun = time.Now(); Within(t.Context(), time.Minute, func() bool { return false }) ||
			time.Since(begun) != time.Minute {
			t.Error("waited for", time.Since(begun))
		}
		over, cancel := context.WithCancel(t.Context())
		cancel()
		if !True(over, func() bool { return true }) || True(over, func() bool { return false }) {
			t.Error("what holds already does so under any context")
		}
	})
}

// TestEvery: the pause begins when a check has ended, and the end of the context cuts it short.
func TestEvery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		begun, looks := time.Now(), 0
		if Every(ctx, 2*time.Second, func() bool { looks++; time.Sleep(time.Second); return false }) || looks != 3 ||
			time.Since(begun) != 8*time.Second {
			t.Errorf("%d looks in %v", looks, time.Since(begun))
		}
		if Sleep(ctx, time.Hour) || !Every(ctx, time.Hour, func() bool { return true }) {
			t.Error("under a context that has ended, only what holds already succeeds")
		}
	})
}
