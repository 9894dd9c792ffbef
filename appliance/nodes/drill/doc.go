// Package drill makes the leader of a cluster in use fail on purpose, and measures what hosts see of it.
//
// The machine that runs the drill plays a host. It writes to two canaries, a LUN and a share that the drill makes for
// itself, before, during and after the failover, and reads back everything that was acknowledged (run.go, canary.go,
// load.go, meter.go). The leader decides whether its failure would harm anybody (safe.go), and then fails
// (fail_linux.go). If a failure cannot be made safely by the program itself, the drill refuses it, and says how to do
// it by hand.
package drill
