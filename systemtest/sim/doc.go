// Package sim simulates whole clusters in one thread, in virtual time. It runs the product's code that makes the
// decisions: the cores of the controller, of the mirror and of package delegation, and the catalog's state machine.
// Everything around them is a model: Raft, networks, disks, portals and hosts. A seed determines the whole run.
//
// Faults strike at random, and the invariants of INVARIANTS.md are checked all the time. To show that the checks
// are good enough, TestBites plants a violation of each invariant. DESIGN.md describes the runs in which other nodes
// than the leader serve volumes.
package sim
