// Package mirror replicates one volume synchronously. It sends every write to all members of the in-sync set, and
// answers each read from one of them. It maintains the in-sync set, the write-intent bitmaps and the order of writes
// while members fail and come back, and it does resyncs, scrubs and read repair.
//
// Core makes all decisions. It is pure: it has no clock, does no I/O, starts no goroutine and draws no random numbers,
// so the same calls in the same order always have the same effects. Only one goroutine at a time may call it. Mirror
// is the shell around it, with a mutex, the sessions, the proposals and a timer. Mirror implements block.Device.
//
// DESIGN.md argues why the code is right. The comments name invariants by their numbers in docs/dev/INVARIANTS.md.
package mirror
