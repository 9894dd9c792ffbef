package sendbuffer

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestReceiveBufferIsLimitedOnlyWhileTheOutgoingLinkIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, from := &countingBuffer{rate: 125_000_000}, &countingBuffer{}
		f, data := NewForwarder(to, from), make([]byte, 64<<10)

		for _, backlog := range []int{0, MaxUnsent, 0, MaxUnsent} {
			to.unsent = backlog
			for range 2000 {
				time.Sleep(time.Millisecond)
				if _, err := f.Write(data); err != nil {
					t.Fatal(err)
				}
			}

			if from.unread != backlog {
				t.Errorf("with a backlog of %d bytes the limit is %d, expected %[1]d", backlog, from.unread)
			}
		}
	})
}
