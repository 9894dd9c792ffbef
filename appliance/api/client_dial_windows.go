package api

import (
	"syscall"

	"golang.org/x/sys/windows"
)

// errRefused is the error of a connection to a port at which nothing listens. Windows never returns ECONNREFUSED.
const errRefused = windows.WSAECONNREFUSED

// limitUnacknowledged does nothing on Windows. The client's watchdog finds a dead node there.
func limitUnacknowledged(_, _ string, _ syscall.RawConn) error { return nil }
