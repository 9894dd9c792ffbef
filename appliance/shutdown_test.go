package appliance

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/nodes/systemd"
)

// TestShutdownTimeout: while a part does not stop, the log says which one, and after the timeout the process exits
// without it.
func TestShutdownTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		e := newShutdown(slog.New(slog.NewTextHandler(&out, nil)))
		done, stuck := make(chan error, 1), make(chan struct{})
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			<-ctx.Done()
			e.onClose("the disks of the replicas", func() { <-stuck })
			e.onClose("the hosts", func() { time.Sleep(time.Second) }) // in virtual time
			e.closeAll()
			done <- nil
		}()
		time.Sleep(time.Hour) // in virtual time; nothing was asked to end yet
		cancel()
		began := time.Now()
		err := e.awaitExit(ctx, done)
		if took := time.Since(began); took != systemd.StopLimit || !errors.Is(err, errShutdownTimeout) ||
			!strings.Contains(err.Error(), "24s for the disks of the replicas") {
			t.Errorf("after %v: %v", took, err)
		}
		if s := out.String(); strings.Contains(s, "hosts") ||
			!strings.Contains(s, `for="the disks of the replicas" since=5s`) {
			t.Error(s)
		}
		close(stuck)
	})
}

// TestShutdownReturnsResult: awaitExit returns as soon as the node has stopped, whether it was asked to or not.
func TestShutdownReturnsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, done, failed := newShutdown(slog.New(slog.DiscardHandler)), make(chan error, 1), errors.New("failed")
		go func() {
			time.Sleep(time.Hour) // in virtual time
			e.waitingFor("the rest")
			time.Sleep(time.Second) // in virtual time
			done <- failed
		}()
		if err := e.awaitExit(t.Context(), done); !errors.Is(err, failed) {
			t.Error(err)
		}
	})
}
