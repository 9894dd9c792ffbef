package await

import (
	"context"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/vtime"
)

func TestTrue(t *testing.T) {
	vtime.Test(t, func(t *testing.T) {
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
