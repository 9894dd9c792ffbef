package targets

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestPaused: a host that accepts nothing for a while, such as a virtual machine that is paused with reads in flight,
// continues where it was. If it leaves a probe unanswered for noop_timeout, the target drops its session.
func TestPaused(t *testing.T) {
	for pause, want := range map[time.Duration]string{20 * time.Second: "good", 30 * time.Second: "dropped"} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, false)
			defer w.close()
			w.known, w.raft = true, groupA
			w.catalog(groupA, groupA)
			m := w.a.serve()
			i := w.a.fresh("", nil)
			m.hold()
			c := probeOf("READ(10)")
			var tags []uint32
			for range 64 {
				tags = append(tags, i.start(&c, 1))
			}
			<-i.ear
			m.release(nil)
			time.Sleep(pause)
			i.ear <- struct{}{}
			for _, tag := range tags {
				// What was in flight when the host paused may reach it in any case.
				if got, _ := i.await(tag, time.Second); got != "good" && got != want {
					t.Errorf("after %v, what was under way: %s", pause, got)
				}
			}
			if got, _, _ := i.do(&c); got != want {
				t.Errorf("after %v: %s, want %s", pause, got, want)
			}
			i.conn.Close()
		})
	}
}
