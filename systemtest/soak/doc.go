// Package soak runs a cluster of real daemons under load while it kills and stops nodes and hands over the leadership.
// It checks every answer to the host, measures how long I/O is interrupted, and compares the replicas at the end.
// `make soak N=100` runs it for a long time, and `make test-all` runs one round of each kind.
package soak
