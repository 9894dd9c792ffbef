package tour

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// scriptedDisk answers each request with the next value of the channel.
type scriptedDisk chan error

func (d scriptedDisk) ReadAt(context.Context, []byte, int64) error  { return <-d }
func (d scriptedDisk) WriteAt(context.Context, []byte, int64) error { return <-d }

// TestLoadReportsPauses: the bar's figures show a request that waits, one that was slow, and one that has failed.
func TestLoadReportsPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l load
		disk := make(scriptedDisk)
		ctx, cancel := context.WithCancel(t.Context())
		defer close(disk)
		defer cancel()
		go l.run(ctx, disk, 100)
		time.Sleep(3 * time.Second)
		if s := l.state(); s.Waiting < 2.9 || s.Done != 0 {
			t.Errorf("while a request waits: %+v", s)
		}
		disk <- nil
		disk <- errors.New("medium error")
		time.Sleep(time.Second / 2)
		if s := l.state(); s.Longest < 2.9 || s.Waiting > 0.5 || s.Done != 1 || s.Failed != 1 {
			t.Errorf("after two answers: %+v", s)
		}
		if l.forgetPause(); l.state().Longest != 0 {
			t.Errorf("after the next stop: %+v", l.state())
		}
	})
}
