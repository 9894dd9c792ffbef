// Package soak runs a cluster of real daemons under load while it kills and stops nodes and hands over the leadership.
// It checks every answer to the host, measures how long I/O is interrupted, and compares the replicas at the end.
// `make soak N=100` runs it for a long time, and `make test-all` runs one round of each kind.
//
// round.go lists the kinds of rounds, and the Makefile the options. Disk errors and power failures use simulated disks
// (systemtest/rig/powerdisk), which need root, /dev/fuse and loop devices. After such a round every block is read, and
// a scrub must find no difference. Every second move or growth meets a fault. Some kinds have further rules:
//
//   - away and full-pool run only if KINDS names them. After away, the resync may compare at most 1.5 times the size of
//     the regions that were written while the node was offline.
//   - leader-stopped tests that a deposed leader gives no stale answer (invariant 11). One host stays connected to the
//     portal of the stopped leader, while the next leader acknowledges writes. Then the host sends reads of exactly
//     these blocks to the stopped leader, which finds them first in its socket when it resumes. A round with fewer than
//     20 such reads fails, because it would prove nothing.
//   - When the power fails, a node's disks may lose any subset of their unflushed writes. After power-all the nodes
//     come back in any order, up to 2 s apart. With MEMORY=1 the host flushes now and then, and some of its writes have
//     FUA. What was made durable in this way must survive, sector by sector. Other acknowledged writes must survive if
//     one replica has kept its power. Otherwise they may be lost, but only if hosts are notified of the loss.
//   - In full-pool, writes are refused with 27h/07h, no member leaves the in-sync set, and writes succeed again when
//     there is space.
//
// TestBites builds daemons in which one flush is missing, one in each turn. The rounds in which the power fails must
// notice it.
package soak
