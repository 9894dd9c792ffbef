//go:build !linux && !windows

package api

import "syscall"

// errRefused is the error of a connection to a port at which nothing listens.
const errRefused = syscall.ECONNREFUSED

// limitUnacknowledged does nothing on systems without TCP_USER_TIMEOUT. The client's watchdog finds a dead node there.
func limitUnacknowledged(_, _ string, _ syscall.RawConn) error { return nil }
