package rpc

import (
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestBeforeCloseGetsEachConnectionOnceWhileItIsOpen(t *testing.T) {
	for name, end := range map[string]func(*fixture, net.Conn){
		"a call without an answer": func(_ *fixture, c net.Conn) { c.Write(record(1, fail, nil)) },
		"Drop":                     func(f *fixture, _ net.Conn) { f.srv.Drop(errors.New("not served")) },
		"Shutdown":                 func(f *fixture, _ net.Conn) { f.srv.Shutdown(f.t.Context()) },
	} {
		synctest.Test(t, func(t *testing.T) {
			var calls, whileOpen atomic.Int32

			f := start(t, Limits{})
			defer f.srv.Shutdown(t.Context())

			f.srv.BeforeClose(func(c net.Conn) {
				calls.Add(1)
				if c.SetWriteDeadline(time.Time{}) == nil {
					whileOpen.Add(1)
				}
			})

			conn := f.dial()
			defer conn.Close()
			synctest.Wait()

			end(f, conn)
			synctest.Wait()

			if calls.Load() != 1 || whileOpen.Load() != 1 {
				t.Errorf("%s: expected one call for an open connection, got %d calls, %d of them in time", name,
					calls.Load(), whileOpen.Load())
			}
		})
	}
}
