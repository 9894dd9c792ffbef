package target

import (
	"fmt"
	"io"
	"testing"
	"time"
)

func TestDroppedSessionIsRememberedUntilLogoutOrExpiry(t *testing.T) {
	var d droppedSessions
	now, a, b := time.Now(), Login{Initiator: "a", Target: "vm1"}, Login{Initiator: "b", Target: "vm1"}

	d.recordEnd(a, io.EOF, now)
	d.recordEnd(b, ErrMoved, now)
	d.recordEnd(b, ErrLogout, now)

	if got := d.list(now.Add(droppedLifetime)); len(got) != 1 || got[0].Initiator != "a" {
		t.Errorf("expected only the initiator that has not logged out, got %+v", got)
	}

	if got := d.list(now.Add(droppedLifetime + time.Second)); len(got) > 0 {
		t.Errorf("expected the session to be forgotten, got %+v", got)
	}
}

func TestDroppedSessionsAreBounded(t *testing.T) {
	var d droppedSessions
	now := time.Now()

	for i := range maxDropped + 10 {
		d.recordEnd(Login{Initiator: fmt.Sprint(i)}, io.EOF, now)
	}

	if got := len(d.list(now)); got != maxDropped {
		t.Errorf("expected %d sessions, got %d", maxDropped, got)
	}
}
